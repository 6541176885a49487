package com.amazonaws.cloudhsm.jce.provider;

import strongroom.jce.Hash;
import strongroom.jce.Mechanism;
import strongroom.jce.Pkcs11;

/** RSASSA-PKCS1-v1_5. */
final class RsaSignature extends HsmSignature {
    private final Mechanism mechanism;

    RsaSignature(Token token, Hash hash) {
        super(token, Pkcs11.CKK_RSA, hash);
        mechanism = hash == null ? Mechanism.of(Pkcs11.CKM_RSA_PKCS) : Mechanism.rsaPkcs1(hash);
    }

    @Override
    Mechanism mechanism() {
        return mechanism;
    }
}

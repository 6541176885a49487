package com.amazonaws.cloudhsm.jce.provider;

import java.security.InvalidAlgorithmParameterException;
import java.security.spec.AlgorithmParameterSpec;
import javax.crypto.Cipher;
import strongroom.jce.Mechanism;
import strongroom.jce.Pkcs11;

/** AES key wrap: RFC 3394 with or without PKCS #5 padding, or RFC 5649 ("ZeroPadding"). */
final class AesWrapCipher extends HsmCipher {
    private final Mechanism mechanism;

    AesWrapCipher(Token token, int mechanism) {
        super(token, Pkcs11.CKK_AES);
        this.mechanism = Mechanism.of(mechanism);
    }

    @Override
    boolean supports(int mode) {
        return mode == Cipher.WRAP_MODE || mode == Cipher.UNWRAP_MODE;
    }

    @Override
    void configure(AlgorithmParameterSpec spec) throws InvalidAlgorithmParameterException {
        if (spec != null) {
            throw new InvalidAlgorithmParameterException("AES key wrap takes no parameters");
        }
    }

    @Override
    Class<AlgorithmParameterSpec> parameterType() {
        return AlgorithmParameterSpec.class;
    }

    @Override
    Mechanism mechanism() {
        return mechanism;
    }

    @Override
    int outputBytes(int inputBytes) {
        return encrypts() ? inputBytes + AES_BLOCK_BYTES : inputBytes;
    }
}

package com.amazonaws.cloudhsm.jce.provider;

import java.io.Serial;
import java.util.Objects;
import javax.crypto.SecretKey;
import strongroom.jce.HsmObject;
import strongroom.jce.Pkcs11;

/** An AES key or a generic secret. */
final class HsmSecretKey extends CloudHsmKey implements SecretKey {
    @Serial private static final long serialVersionUID = 1;

    private final String algorithm;

    /** The HSM does not record which HMAC a secret is for, so {@code algorithm} may be null. */
    HsmSecretKey(Token token, HsmObject object, String algorithm) {
        super(token, object);
        boolean isAes = type() == Pkcs11.CKK_AES;
        this.algorithm = isAes ? "AES" : Objects.requireNonNullElse(algorithm, "GenericSecret");
    }

    @Override
    public String getAlgorithm() {
        return algorithm;
    }
}

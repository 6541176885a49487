package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import java.io.Serial;
import java.math.BigInteger;
import java.security.interfaces.RSAPublicKey;
import java.security.spec.KeySpec;
import java.security.spec.RSAPublicKeySpec;
import strongroom.jce.HsmObject;
import strongroom.jce.Pkcs11;

/** An RSA public key. Other providers can use it too. */
final class RsaPublicKey extends CloudHsmKey implements RSAPublicKey {
    @Serial private static final long serialVersionUID = 1;

    RsaPublicKey(Token token, HsmObject object) {
        super(token, object);
    }

    @Override
    public String getAlgorithm() {
        return "RSA";
    }

    @Override
    public String getFormat() {
        return "X.509";
    }

    @Override
    public byte[] getEncoded() {
        KeySpec spec = new RSAPublicKeySpec(getModulus(), getPublicExponent());
        return Jdk.require(() -> Jdk.keyFactory(KeyType.RSA).generatePublic(spec)).getEncoded();
    }

    @Override
    public BigInteger getModulus() {
        return attributes().integer(Pkcs11.CKA_MODULUS);
    }

    @Override
    public BigInteger getPublicExponent() {
        return attributes().integer(Pkcs11.CKA_PUBLIC_EXPONENT);
    }
}

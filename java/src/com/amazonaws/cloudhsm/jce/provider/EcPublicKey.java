package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import java.io.Serial;
import java.security.interfaces.ECPublicKey;
import java.security.spec.ECParameterSpec;
import java.security.spec.ECPoint;
import java.security.spec.ECPublicKeySpec;
import java.security.spec.KeySpec;
import strongroom.jce.HsmObject;
import strongroom.jce.Pkcs11;

/** An EC public key. Other providers can use it too. */
final class EcPublicKey extends CloudHsmKey implements ECPublicKey {
    @Serial private static final long serialVersionUID = 1;

    private final transient ECParameterSpec curve;

    EcPublicKey(Token token, HsmObject object) {
        super(token, object);
        curve = Curves.of(object);
    }

    @Override
    public String getAlgorithm() {
        return "EC";
    }

    @Override
    public String getFormat() {
        return "X.509";
    }

    @Override
    public byte[] getEncoded() {
        KeySpec spec = new ECPublicKeySpec(getW(), curve);
        return Jdk.require(() -> Jdk.keyFactory(KeyType.EC).generatePublic(spec)).getEncoded();
    }

    @Override
    public ECParameterSpec getParams() {
        return curve;
    }

    @Override
    public ECPoint getW() {
        return Curves.decodePoint(attributes().bytes(Pkcs11.CKA_EC_POINT), curve);
    }
}

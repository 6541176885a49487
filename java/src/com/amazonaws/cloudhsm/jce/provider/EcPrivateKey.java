package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import java.io.Serial;
import java.math.BigInteger;
import java.security.interfaces.ECPrivateKey;
import java.security.spec.ECParameterSpec;
import strongroom.jce.HsmObject;

/** An EC private key. Its scalar is null unless the key has an encoding. */
final class EcPrivateKey extends CloudHsmKey implements ECPrivateKey {
    @Serial private static final long serialVersionUID = 1;

    private final transient ECParameterSpec curve;

    EcPrivateKey(Token token, HsmObject object) {
        super(token, object);
        curve = Curves.of(object);
    }

    /** SunEC calls this when it is initialized; see {@link JdkSigners}. */
    @Override
    public String getAlgorithm() {
        JdkSigners.refuse(JdkSigners.STACK.getCallerClass());
        return "EC";
    }

    @Override
    public ECParameterSpec getParams() {
        return curve;
    }

    @Override
    public BigInteger getS() {
        return extractPrivateKey(KeyType.EC).map(key -> ((ECPrivateKey) key).getS()).orElse(null);
    }
}

package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import java.io.Serial;
import java.math.BigInteger;
import java.security.PrivateKey;
import java.security.interfaces.RSAPrivateKey;
import java.security.spec.AlgorithmParameterSpec;
import java.util.Optional;
import strongroom.jce.HsmObject;
import strongroom.jce.Pkcs11;

/** An RSA private key. Its exponent is null unless the key has an encoding. */
final class RsaPrivateKey extends CloudHsmKey implements RSAPrivateKey {
    @Serial private static final long serialVersionUID = 1;

    RsaPrivateKey(Token token, HsmObject object) {
        super(token, object);
    }

    @Override
    public String getAlgorithm() {
        return "RSA";
    }

    /** SunRsaSign calls this when it is initialized; see {@link JdkSigners}. */
    @Override
    public AlgorithmParameterSpec getParams() {
        JdkSigners.refuse(JdkSigners.STACK.getCallerClass());
        return null;
    }

    @Override
    public BigInteger getModulus() {
        return attributes().integer(Pkcs11.CKA_MODULUS);
    }

    @Override
    public BigInteger getPrivateExponent() {
        Optional<PrivateKey> extracted = extractPrivateKey(KeyType.RSA);
        return extracted.map(key -> ((RSAPrivateKey) key).getPrivateExponent()).orElse(null);
    }
}

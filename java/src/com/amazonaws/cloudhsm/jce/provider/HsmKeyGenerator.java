package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import com.amazonaws.cloudhsm.jce.provider.attributes.ObjectClassType;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidParameterException;
import java.security.SecureRandom;
import java.security.spec.AlgorithmParameterSpec;
import java.util.Map;
import java.util.Set;
import javax.crypto.KeyGeneratorSpi;
import javax.crypto.SecretKey;
import strongroom.jce.Attributes;
import strongroom.jce.HsmException;
import strongroom.jce.HsmObject;
import strongroom.jce.Mechanism;
import strongroom.jce.Pkcs11;

/** Generates AES keys and generic secrets, of 256 bits by default. The HSM supplies the entropy. */
final class HsmKeyGenerator extends KeyGeneratorSpi {
    private static final int DEFAULT_BITS = 256;
    private static final Set<Long> AES_BYTES = Set.of(16L, 24L, 32L);
    private static final int GENERIC_BYTES_MAX = 800;

    private final Token token;
    private final String algorithm;
    private final boolean isAes;
    private final Readiness readiness = new Readiness("init()");
    private Attributes template;

    HsmKeyGenerator(Token token, String algorithm) {
        this.token = token;
        this.algorithm = algorithm;
        this.isAes = algorithm.equals("AES");
        engineInit(null);
    }

    @Override
    protected void engineInit(SecureRandom random) {
        engineInit(DEFAULT_BITS, random);
    }

    @Override
    protected void engineInit(int bits, SecureRandom random) {
        try {
            engineInit(Templates.map(Map.of(KeyAttribute.SIZE, bits)), random);
        } catch (InvalidAlgorithmParameterException e) {
            throw Failures.caused(new InvalidParameterException(e.getMessage()), e);
        }
    }

    @Override
    protected void engineInit(AlgorithmParameterSpec spec, SecureRandom random)
            throws InvalidAlgorithmParameterException {
        readiness.revoke();
        if (!(spec instanceof KeyAttributesMap map)) {
            throw new InvalidAlgorithmParameterException("pass a KeyAttributesMap");
        }
        Attributes wanted;
        try {
            KeyType type = isAes ? KeyType.AES : KeyType.GENERIC_SECRET;
            wanted = Templates.forNewKey(map, ObjectClassType.SECRET_KEY, type);
        } catch (HsmException e) {
            throw Failures.ofParameter(e);
        }
        if (!wanted.has(Pkcs11.CKA_VALUE_LEN)) {
            wanted.put(Pkcs11.CKA_VALUE_LEN, DEFAULT_BITS / Byte.SIZE);
        }
        long bytes = wanted.number(Pkcs11.CKA_VALUE_LEN);
        if (isAes ? !AES_BYTES.contains(bytes) : bytes > GENERIC_BYTES_MAX) {
            String sizes = isAes ? "128, 192 or 256" : "at most 6,400";
            throw new InvalidAlgorithmParameterException("the key must have " + sizes + " bits");
        }
        template = wanted;
        readiness.grant();
    }

    @Override
    protected SecretKey engineGenerateKey() {
        readiness.require();
        int number = isAes ? Pkcs11.CKM_AES_KEY_GEN : Pkcs11.CKM_GENERIC_SECRET_KEY_GEN;
        try {
            HsmObject generated = token.hsm().generate(Mechanism.of(number), template);
            return new HsmSecretKey(token, generated, algorithm);
        } catch (HsmException e) {
            throw Failures.unchecked(e);
        }
    }
}

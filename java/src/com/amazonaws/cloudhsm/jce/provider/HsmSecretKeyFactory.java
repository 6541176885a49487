package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import com.amazonaws.cloudhsm.jce.provider.attributes.ObjectClassType;
import java.security.InvalidKeyException;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.KeySpec;
import javax.crypto.SecretKey;
import javax.crypto.SecretKeyFactorySpi;
import javax.crypto.spec.SecretKeySpec;
import strongroom.jce.Attributes;
import strongroom.jce.HsmException;
import strongroom.jce.HsmObject;
import strongroom.jce.Pkcs11;
import strongroom.jce.SecretBuffer;

/** Imports secret keys, and derives them with AES-CMAC. */
final class HsmSecretKeyFactory extends SecretKeyFactorySpi {
    private final Token token;
    private final String algorithm;
    private final KeyType type;

    HsmSecretKeyFactory(Token token, String algorithm) {
        this.token = token;
        this.algorithm = algorithm;
        this.type = algorithm.equals("AES") ? KeyType.AES : KeyType.GENERIC_SECRET;
    }

    @Override
    protected SecretKey engineGenerateSecret(KeySpec spec) throws InvalidKeySpecException {
        try {
            if (spec instanceof KeyAttributesMap map) {
                return key(Imports.create(token, map, ObjectClassType.SECRET_KEY, type));
            }
            if (spec instanceof AesCmacKdfParameterSpec kdf) {
                return key(derive(kdf));
            }
            if (spec instanceof SecretKeySpec secret) {
                return engineTranslateKey(secret);
            }
        } catch (HsmException e) {
            throw Failures.ofKeySpec(e);
        } catch (InvalidKeyException e) {
            throw new InvalidKeySpecException(e.getMessage(), e);
        }
        throw new InvalidKeySpecException(
                "pass a KeyAttributesMap, a SecretKeySpec or an AesCmacKdfParameterSpec");
    }

    @Override
    protected KeySpec engineGetKeySpec(SecretKey key, Class<?> wanted)
            throws InvalidKeySpecException {
        if (key == null || key.getFormat() == null
            || !wanted.isAssignableFrom(SecretKeySpec.class)) {
            throw new InvalidKeySpecException("only a key with an encoding yields a SecretKeySpec");
        }
        byte[] encoded = key.getEncoded();
        try {
            return new SecretKeySpec(encoded, algorithm);
        } finally {
            SecretBuffer.wipe(encoded);
        }
    }

    @Override
    protected SecretKey engineTranslateKey(SecretKey key) throws InvalidKeyException {
        if (key == null || "AES".equalsIgnoreCase(key.getAlgorithm()) != (type == KeyType.AES)) {
            throw new InvalidKeyException("pass a key for " + algorithm);
        }
        boolean isOwn = key instanceof CloudHsmKey own && own.token() == token;
        return isOwn ? key : (SecretKey) Imports.copy(token, key, "");
    }

    private HsmObject derive(AesCmacKdfParameterSpec kdf) throws HsmException, InvalidKeyException {
        CloudHsmKey base = token.usable(kdf.baseKey(), Pkcs11.CKK_AES, KeyAttribute.DERIVE);
        Attributes imposed = base.attributes().template(Pkcs11.CKA_DERIVE_TEMPLATE);
        Attributes template =
                Templates.forNewKey(kdf.attributes(), ObjectClassType.SECRET_KEY, type, imposed);
        return token.hsm().derive(kdf.input().mechanism(), base.handle(), template);
    }

    private SecretKey key(HsmObject object) {
        return new HsmSecretKey(token, object, algorithm);
    }
}

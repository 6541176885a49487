package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import com.amazonaws.cloudhsm.jce.provider.attributes.ObjectClassType;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.KeyFactorySpi;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.KeySpec;
import strongroom.jce.HsmException;

/** Imports RSA and EC keys from attribute maps and from the JCA's specifications. */
final class HsmKeyFactory extends KeyFactorySpi {
    private final Token token;
    private final KeyType type;

    HsmKeyFactory(Token token, KeyType type) {
        this.token = token;
        this.type = type;
    }

    @Override
    protected PublicKey engineGeneratePublic(KeySpec spec) throws InvalidKeySpecException {
        if (spec instanceof KeyAttributesMap map) {
            return (PublicKey) create(map, ObjectClassType.PUBLIC_KEY);
        }
        return (PublicKey) copy(Jdk.keyFactory(type).generatePublic(spec));
    }

    @Override
    protected PrivateKey engineGeneratePrivate(KeySpec spec) throws InvalidKeySpecException {
        if (spec instanceof KeyAttributesMap map) {
            return (PrivateKey) create(map, ObjectClassType.PRIVATE_KEY);
        }
        return (PrivateKey) copy(Jdk.keyFactory(type).generatePrivate(spec));
    }

    @Override
    protected <T extends KeySpec> T engineGetKeySpec(Key key, Class<T> wanted)
            throws InvalidKeySpecException {
        if (key == null || key.getFormat() == null || !type.name().equals(key.getAlgorithm())) {
            throw new InvalidKeySpecException("pass an " + type + " key that has an encoding");
        }
        boolean isInHsm = key instanceof CloudHsmKey && key instanceof PrivateKey;
        Key readable = isInHsm ? ((CloudHsmKey) key).extractPrivateKey(type).orElseThrow() : key;
        return Jdk.keyFactory(type).getKeySpec(readable, wanted);
    }

    @Override
    protected Key engineTranslateKey(Key key) throws InvalidKeyException {
        if (key == null || !type.name().equals(key.getAlgorithm())) {
            throw new InvalidKeyException("pass an " + type + " key");
        }
        boolean isOwn = key instanceof CloudHsmKey own && own.token() == token;
        return isOwn ? key : Imports.copy(token, key, "");
    }

    private Key create(KeyAttributesMap map, ObjectClassType kind) throws InvalidKeySpecException {
        try {
            return token.key(Imports.create(token, map, kind, type));
        } catch (HsmException e) {
            throw Failures.ofKeySpec(e);
        }
    }

    private Key copy(Key key) throws InvalidKeySpecException {
        try {
            return Imports.copy(token, key, "");
        } catch (InvalidKeyException e) {
            throw new InvalidKeySpecException(e.getMessage(), e);
        }
    }
}

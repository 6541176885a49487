package com.amazonaws.cloudhsm.jce.provider.attributes;

import com.amazonaws.cloudhsm.jce.jni.exception.AddAttributeException;

/** Builds a {@link KeyPairAttributesMap} in one expression. */
public final class KeyPairAttributesMapBuilder {
    private final KeyPairAttributesMap pair = new KeyPairAttributesMap();

    /** Creates a builder without attributes. */
    public KeyPairAttributesMapBuilder() {}

    /** Sets attributes of the public key. */
    public KeyPairAttributesMapBuilder withPublic(KeyAttributesMap attributes) {
        pair.getPublic().putAll(attributes);
        return this;
    }

    /** Sets one attribute of the public key. */
    public KeyPairAttributesMapBuilder withPublic(KeyAttribute attribute, Object value)
            throws AddAttributeException {
        pair.getPublic().put(attribute, value);
        return this;
    }

    /** Sets attributes of the private key. */
    public KeyPairAttributesMapBuilder withPrivate(KeyAttributesMap attributes) {
        pair.getPrivate().putAll(attributes);
        return this;
    }

    /** Sets one attribute of the private key. */
    public KeyPairAttributesMapBuilder withPrivate(KeyAttribute attribute, Object value)
            throws AddAttributeException {
        pair.getPrivate().put(attribute, value);
        return this;
    }

    /** Returns a new pair of maps. */
    public KeyPairAttributesMap build() {
        KeyPairAttributesMap built = new KeyPairAttributesMap();
        built.putAll(pair);
        return built;
    }
}

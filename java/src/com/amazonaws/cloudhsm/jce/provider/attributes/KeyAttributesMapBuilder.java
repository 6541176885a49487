package com.amazonaws.cloudhsm.jce.provider.attributes;

import com.amazonaws.cloudhsm.jce.jni.exception.AddAttributeException;

/** Builds a {@link KeyAttributesMap} in one expression. */
public final class KeyAttributesMapBuilder {
    private final KeyAttributesMap attributes = new KeyAttributesMap();

    /** Creates a builder without attributes. */
    public KeyAttributesMapBuilder() {}

    /** Sets an attribute, as {@link KeyAttributesMap#put} does. */
    public KeyAttributesMapBuilder put(KeyAttribute attribute, Object value)
            throws AddAttributeException {
        attributes.put(attribute, value);
        return this;
    }

    /** Returns a new map. */
    public KeyAttributesMap build() {
        KeyAttributesMap built = new KeyAttributesMap();
        built.putAll(attributes);
        return built;
    }
}

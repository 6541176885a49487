package com.amazonaws.cloudhsm.jce.provider.attributes;

import com.amazonaws.cloudhsm.jce.jni.exception.AddAttributeException;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.KeySpec;
import java.util.EnumMap;
import java.util.Map;

/**
 * The attributes of one key. It is not thread-safe.
 *
 * <p>Arrays are not copied, so wiping your array also wipes the map's value.
 */
public class KeyAttributesMap implements AlgorithmParameterSpec, KeySpec {
    private final Map<KeyAttribute, Object> values = new EnumMap<>(KeyAttribute.class);

    /** Creates an empty map. */
    public KeyAttributesMap() {}

    /** Returns an attribute's value, or null. */
    public Object get(KeyAttribute attribute) {
        return values.get(attribute);
    }

    /** Returns whether an attribute is set. */
    public boolean containsKey(KeyAttribute attribute) {
        return values.containsKey(attribute);
    }

    /**
     * Sets an attribute, and returns its previous value or null.
     *
     * @throws AddAttributeException if the value is null or has the wrong type
     */
    public Object put(KeyAttribute attribute, Object value) throws AddAttributeException {
        attribute.check(value);
        return values.put(attribute, value);
    }

    /** Sets all attributes of another map. */
    public void putAll(KeyAttributesMap other) {
        values.putAll(other.values);
    }

    /** Removes an attribute, and returns its value or null. */
    public Object remove(KeyAttribute attribute) {
        return values.remove(attribute);
    }
}

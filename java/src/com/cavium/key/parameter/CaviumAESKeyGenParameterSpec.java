package com.cavium.key.parameter;

import com.amazonaws.cloudhsm.jce.jni.exception.AddAttributeException;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.util.Objects;

/** The parameters of an AES key in Client SDK 3. */
public final class CaviumAESKeyGenParameterSpec extends KeyAttributesMap {
    /** Describes a key. A persistent key is a token key, and the label may be null. */
    public CaviumAESKeyGenParameterSpec(
            int bits, String label, boolean extractable, boolean persistent) {
        try {
            put(KeyAttribute.SIZE, bits);
            put(KeyAttribute.LABEL, Objects.requireNonNullElse(label, ""));
            put(KeyAttribute.EXTRACTABLE, extractable);
            put(KeyAttribute.TOKEN, persistent);
        } catch (AddAttributeException e) {
            throw new AssertionError("the values have their attributes' types", e);
        }
    }
}

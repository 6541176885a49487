package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.KeySpec;
import java.util.Objects;
import javax.crypto.SecretKey;
import javax.crypto.SecretKeyFactory;

/** Asks a {@link SecretKeyFactory} to derive a key with AES-CMAC (SP 800-108, counter mode). */
public final class AesCmacKdfParameterSpec implements KeySpec, AlgorithmParameterSpec {
    private final KeyAttributesMap attributes;
    private final AesCmacKdfFixedInputData input;
    private final SecretKey baseKey;

    /**
     * Creates the specification. The new key needs {@code SIZE}, and the base key {@code DERIVE}.
     */
    public AesCmacKdfParameterSpec(
            KeyAttributesMap attributes, AesCmacKdfFixedInputData input, SecretKey baseKey) {
        this.attributes = Templates.copy(attributes);
        this.input = Objects.requireNonNull(input);
        this.baseKey = Objects.requireNonNull(baseKey);
    }

    KeyAttributesMap attributes() {
        return attributes;
    }

    AesCmacKdfFixedInputData input() {
        return input;
    }

    SecretKey baseKey() {
        return baseKey;
    }
}

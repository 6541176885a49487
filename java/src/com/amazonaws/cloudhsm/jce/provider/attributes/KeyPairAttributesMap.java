package com.amazonaws.cloudhsm.jce.provider.attributes;

import java.security.spec.AlgorithmParameterSpec;

/** The attributes of both keys of a pair. */
public class KeyPairAttributesMap implements AlgorithmParameterSpec {
    private final KeyAttributesMap publicKey = new KeyAttributesMap();
    private final KeyAttributesMap privateKey = new KeyAttributesMap();

    /** Creates a pair of empty maps. */
    public KeyPairAttributesMap() {}

    /** Returns the public key's attributes, which you can modify. */
    public KeyAttributesMap getPublic() {
        return publicKey;
    }

    /** Returns the private key's attributes, which you can modify. */
    public KeyAttributesMap getPrivate() {
        return privateKey;
    }

    /** Sets all attributes of another pair. */
    public void putAll(KeyPairAttributesMap other) {
        publicKey.putAll(other.publicKey);
        privateKey.putAll(other.privateKey);
    }
}

package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.security.spec.AlgorithmParameterSpec;

/** The parameters of the key agreements {@code ECDHwithX963SHA*KDF}. */
public final class EcdhWithX963KdfParamSpec implements AlgorithmParameterSpec {
    private final byte[] sharedInfo;
    private final KeyAttributesMap attributes;

    /** Takes the KDF's shared info, which may be null, and the new key's attributes. */
    public EcdhWithX963KdfParamSpec(byte[] sharedInfo, KeyAttributesMap attributes) {
        this.sharedInfo = sharedInfo == null ? new byte[0] : sharedInfo.clone();
        this.attributes = Templates.copy(attributes);
    }

    byte[] sharedInfo() {
        return sharedInfo;
    }

    KeyAttributesMap attributes() {
        return attributes;
    }
}

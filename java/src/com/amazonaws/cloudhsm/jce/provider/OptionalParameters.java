package com.amazonaws.cloudhsm.jce.provider;

/** The options of a {@link CloudHsmCluster}. Both are false by default. */
public enum OptionalParameters {
    /** Initializing an engine asks the HSM whether the key exists, which costs a round trip. */
    VALIDATE_KEY_AT_INIT,
    /** Keys are created and used only while two HSMs of the cluster answer. */
    KEY_AVAILABILITY_CHECK
}

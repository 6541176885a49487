package com.amazonaws.cloudhsm.jce.jni.exception;

import java.io.Serial;

/** The native library or its configuration is missing or unusable. */
public final class ProviderInitializationException extends CloudHsmException {
    @Serial private static final long serialVersionUID = 1;

    /** Creates an exception with the message of its cause. */
    public ProviderInitializationException(Throwable cause) {
        super(cause);
    }
}

package com.amazonaws.cloudhsm.jce.jni.exception;

import java.io.Serial;

/** The HSM refused an operation, or could not be reached. */
public final class InternalException extends CloudHsmException {
    @Serial private static final long serialVersionUID = 1;

    /** Creates an exception with the message of its cause. */
    public InternalException(Throwable cause) {
        super(cause);
    }
}

package com.amazonaws.cloudhsm.jce.jni.exception;

import java.io.Serial;

/** A value has the wrong type for its key attribute. */
public final class AddAttributeException extends Exception {
    @Serial private static final long serialVersionUID = 1;

    /** Creates an exception. */
    public AddAttributeException(String message) {
        super(message);
    }
}

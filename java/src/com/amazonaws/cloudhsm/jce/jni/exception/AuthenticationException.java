package com.amazonaws.cloudhsm.jce.jni.exception;

import java.io.Serial;

/** An operation needs a login, and there is none. */
public final class AuthenticationException extends CloudHsmException {
    @Serial private static final long serialVersionUID = 1;

    /** Creates an exception with the message of its cause. */
    public AuthenticationException(Throwable cause) {
        super(cause);
    }

    /** Returns the reason. */
    public AuthenticationExceptionCause getCloudHsmExceptionCause() {
        return AuthenticationExceptionCause.UNAUTHENTICATED;
    }
}

package com.amazonaws.cloudhsm.jce.jni.exception;

import java.io.Serial;

/** The user name or the password is incorrect. */
public final class FailedLoginException extends javax.security.auth.login.FailedLoginException {
    @Serial private static final long serialVersionUID = 1;

    /** Creates an exception. */
    public FailedLoginException(String message) {
        super(message);
    }
}

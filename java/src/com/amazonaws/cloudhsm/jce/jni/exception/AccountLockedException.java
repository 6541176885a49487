package com.amazonaws.cloudhsm.jce.jni.exception;

import java.io.Serial;

/** The user is locked after too many failed logins. */
public final class AccountLockedException extends javax.security.auth.login.AccountLockedException {
    @Serial private static final long serialVersionUID = 1;

    /** Creates an exception. */
    public AccountLockedException(String message) {
        super(message);
    }
}

package com.amazonaws.cloudhsm.jce.jni.exception;

import java.io.Serial;
import javax.security.auth.login.AccountException;

/** A user is already logged in to this provider. */
public final class AccountAlreadyLoggedInException extends AccountException {
    @Serial private static final long serialVersionUID = 1;

    /** Creates an exception. */
    public AccountAlreadyLoggedInException(String message) {
        super(message);
    }
}

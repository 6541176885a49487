package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.jni.exception.AccountAlreadyLoggedInException;
import com.amazonaws.cloudhsm.jce.jni.exception.AccountLockedException;
import com.amazonaws.cloudhsm.jce.jni.exception.AuthenticationException;
import com.amazonaws.cloudhsm.jce.jni.exception.CloudHsmException;
import com.amazonaws.cloudhsm.jce.jni.exception.FailedLoginException;
import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.spec.InvalidKeySpecException;
import javax.security.auth.login.LoginException;
import strongroom.jce.HsmException;
import strongroom.jce.Status;

/** Turns the HSM's errors into the exceptions that the JCA and AWS document. */
final class Failures {
    private Failures() {}

    /** For failures that the JCA method has no checked exception for. */
    static CloudHsmException unchecked(HsmException cause) {
        return cause.status() == Status.NOT_LOGGED_IN ? new AuthenticationException(cause)
                                                      : new InternalException(cause);
    }

    static LoginException ofLogin(HsmException cause) {
        String message = cause.getMessage();
        LoginException exception = switch (cause.status()) {
            case PIN_INCORRECT -> new FailedLoginException(message);
            case PIN_LOCKED -> new AccountLockedException(message);
            case ALREADY_LOGGED_IN -> new AccountAlreadyLoggedInException(message);
            default -> new LoginException(message);
        };
        return caused(exception, cause);
    }

    static InvalidKeyException ofKey(HsmException cause) {
        return new InvalidKeyException(blameInput(cause), cause);
    }

    static InvalidKeySpecException ofKeySpec(HsmException cause) {
        return new InvalidKeySpecException(blameInput(cause), cause);
    }

    static InvalidAlgorithmParameterException ofParameter(HsmException cause) {
        return new InvalidAlgorithmParameterException(blameInput(cause), cause);
    }

    /** Sets the cause of an exception that has no constructor for it. */
    static <E extends Exception> E caused(E exception, Throwable cause) {
        exception.initCause(cause);
        return exception;
    }

    /** Returns the message, or throws if the caller's input is not at fault. */
    private static String blameInput(HsmException cause) {
        return switch (cause.status()) {
            case NOT_LOGGED_IN, UNREACHABLE, BUSY, FULL, OTHER -> throw unchecked(cause);
            default -> cause.getMessage();
        };
    }
}

package com.amazonaws.cloudhsm.jce.jni.exception;

/** The reason for an {@link AuthenticationException}. */
public enum AuthenticationExceptionCause {
    /** No user has logged in, or the login has ended. */
    UNAUTHENTICATED
}

package com.amazonaws.cloudhsm.jce.jni.exception;

import java.io.Serial;
import java.security.ProviderException;

/** A failure for which the JCA method declares no checked exception. */
public class CloudHsmException extends ProviderException {
    @Serial private static final long serialVersionUID = 1;

    /** Creates an exception with the message of its cause. */
    public CloudHsmException(Throwable cause) {
        super(cause.getMessage(), cause);
    }
}

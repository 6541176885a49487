package com.cavium.cfm2;

import java.io.Serial;

/** A failed login or logout of Client SDK 3. The cause has the reason. */
public final class CFM2Exception extends Exception {
    @Serial private static final long serialVersionUID = 1;

    CFM2Exception(Throwable cause) {
        super(cause.getMessage(), cause);
    }
}

package strongroom.jce;

import java.io.Serial;

/** A failed call. The provider makes it the cause of the exception that the JCA prescribes. */
public final class HsmException extends Exception {
    @Serial private static final long serialVersionUID = 1;

    private final Status status;

    /** Creates an exception for a request that is refused before it is sent. */
    public HsmException(Status status, String message) {
        super(message);
        this.status = status;
    }

    HsmException(String message, Throwable cause) {
        super(message, cause);
        this.status = Status.OTHER;
    }

    static HsmException of(long returnValue, String detail) {
        Status status = Status.of(returnValue);
        String cause = detail.isEmpty() ? status.explanation : detail;
        return new HsmException(status, "%s (PKCS#11 error %#x)".formatted(cause, returnValue));
    }

    /** Returns the kind of failure. */
    public Status status() {
        return status;
    }
}

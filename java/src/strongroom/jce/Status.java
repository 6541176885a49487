package strongroom.jce;

import java.util.Arrays;

/** The PKCS#11 return values that the provider explains, with the values that mean the same. */
public enum Status {
    ARGUMENTS_BAD("an argument is out of range", 0x07),
    ATTRIBUTE_INVALID(
            "a key attribute is missing, has an unsupported value, or does not suit the key", 0x10,
            0x12, 0x13, 0xd0, 0xd1, 0x130, 0x140),
    ACTION_PROHIBITED("the key's attributes or the cluster's policy forbid this", 0x1b),
    DATA_INVALID("the data is invalid for this algorithm", 0x20),
    DATA_LENGTH("the data has the wrong length for this algorithm", 0x21, 0x41),
    UNREACHABLE(
            "no HSM completed the request, or the availability check found fewer than two", 0x30,
            0xe0),
    FULL("the request is too large or the HSM is full; destroy session keys after use", 0x31),
    CIPHERTEXT_INVALID("the ciphertext was altered, or its key or parameters differ", 0x40, 0x42),
    KEY_MISSING(
            "the key was destroyed or unshared, or was a session key whose login or HSM has ended",
            0x60, 0x82, 0xf0, 0x113),
    KEY_UNSUITABLE("the key's type or size does not suit this algorithm", 0x62, 0x63, 0xf2, 0x115),
    KEY_USAGE("the key's attributes do not allow this use", 0x68),
    KEY_UNEXTRACTABLE("the key is not extractable, or not under this wrapping key", 0x69, 0x6a),
    MECHANISM_INVALID("the key does not allow this algorithm or these parameters", 0x70, 0x71),
    PIN_INCORRECT("the user name or password is incorrect; five failures lock the user", 0xa0),
    PIN_LOCKED("the user is locked; an admin runs `user unlock` or `user change-password`", 0xa4),
    SIGNATURE_INVALID("the signature is invalid", 0xc0, 0xc1),
    ALREADY_LOGGED_IN("a user is already logged in; log out first", 0x100, 0x104),
    NOT_LOGGED_IN("no user is logged in; call login(), or set HSM_USER and HSM_PASSWORD", 0x101),
    WRAPPED_KEY_INVALID("the wrapped key was altered, or its key or type differs", 0x110, 0x112),
    PUBLIC_KEY_INVALID("the public key is not on the private key's curve", 0x1b9),
    REJECTED("this needs quorum approval or MFA; use `strongroom cloudhsm`", 0x200),
    BUSY("the HSM is busy; try again", 0x201),
    OTHER("the HSM failed");

    final String explanation;
    private final int[] values;

    Status(String explanation, int... values) {
        this.explanation = explanation;
        this.values = values;
    }

    static Status of(long returnValue) {
        for (Status status : values()) {
            if (Arrays.stream(status.values).anyMatch(value -> value == returnValue)) {
                return status;
            }
        }
        return OTHER;
    }
}

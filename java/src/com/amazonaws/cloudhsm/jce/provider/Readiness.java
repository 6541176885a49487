package com.amazonaws.cloudhsm.jce.provider;

/**
 * Whether an engine may be used.
 *
 * <p>INVARIANT: after a failed initialization, or a failure that loses input, an engine refuses all
 * work until it is initialized again. Otherwise it would use an earlier key, repeat a key stream or
 * sign an empty message. Every such call revokes the readiness first and grants it last. As in the
 * JDK, rejecting a message, such as one with a bad tag, only ends that message.
 */
final class Readiness {
    private final String initializer;
    private boolean isReady;

    /** Takes the name of the method that initializes the engine. */
    Readiness(String initializer) {
        this.initializer = initializer;
    }

    void revoke() {
        isReady = false;
    }

    void grant() {
        isReady = true;
    }

    void require() {
        if (!isReady) {
            throw new IllegalStateException(
                    "an earlier call failed or is missing; start again with " + initializer);
        }
    }

    /** Begins a call that can lose input. */
    void consume() {
        require();
        revoke();
    }
}

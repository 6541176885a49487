import java.util.Arrays;

/** Assertions for the test programs. */
final class Check {
    interface Action {
        void run() throws Exception;
    }

    private Check() {}

    static void that(boolean holds, String what) {
        if (!holds) {
            throw new AssertionError(what);
        }
    }

    static void same(byte[] expected, byte[] actual, String what) {
        that(Arrays.equals(expected, actual), what);
    }

    /** Checks that {@code action} throws this type, with {@code text} in the message. */
    static void fails(Class<? extends Exception> type, String text, Action action) {
        try {
            action.run();
        } catch (Exception e) {
            if (type.isInstance(e) && String.valueOf(e.getMessage()).contains(text)) {
                return;
            }
            throw new AssertionError("expected " + type.getSimpleName() + ": " + text, e);
        }
        throw new AssertionError("no " + type.getSimpleName());
    }
}

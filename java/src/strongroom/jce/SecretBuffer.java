package strongroom.jce;

import java.util.Arrays;

/** A growing byte buffer that leaves no copy of its content behind. It is not thread-safe. */
public final class SecretBuffer {
    private static final int INITIAL_BYTES = 64;
    /** A larger array is released when the buffer is cleared. */
    private static final int RETAINED_BYTES_MAX = 1 << 16;

    private byte[] bytes = new byte[INITIAL_BYTES];
    private int size;

    /** Overwrites an array, which may be null. */
    public static void wipe(byte[] secret) {
        if (secret != null) {
            Arrays.fill(secret, (byte) 0);
        }
    }

    /** Returns the number of bytes. */
    public int size() {
        return size;
    }

    /** Appends one byte. */
    public void append(byte value) {
        reserve(1);
        bytes[size++] = value;
    }

    /** Appends a range of {@code source}, which may be null if the range is empty. */
    public void append(byte[] source, int offset, int length) {
        if (length > 0) {
            reserve(length);
            System.arraycopy(source, offset, bytes, size, length);
            size += length;
        }
    }

    /** Returns a copy of the content. */
    public byte[] toArray() {
        return Arrays.copyOf(bytes, size);
    }

    /** Removes and returns the first {@code length} bytes. */
    public byte[] take(int length) {
        byte[] taken = Arrays.copyOf(bytes, length);
        System.arraycopy(bytes, length, bytes, 0, size - length);
        truncate(size - length);
        return taken;
    }

    /** Wipes all but the first {@code length} bytes. */
    public void truncate(int length) {
        Arrays.fill(bytes, length, size, (byte) 0);
        size = length;
    }

    /** Wipes the content. */
    public void clear() {
        truncate(0);
        if (bytes.length > RETAINED_BYTES_MAX) {
            bytes = new byte[INITIAL_BYTES];
        }
    }

    byte byteAt(int index) {
        return bytes[index];
    }

    private void reserve(int more) {
        int needed = Math.addExact(size, more);
        if (needed > bytes.length) {
            byte[] larger = Arrays.copyOf(bytes, Math.max(needed, 2 * bytes.length));
            wipe(bytes);
            bytes = larger;
        }
    }
}

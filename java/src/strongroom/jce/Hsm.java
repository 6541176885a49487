package strongroom.jce;

import java.lang.ref.Cleaner;
import java.lang.ref.Reference;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/**
 * A cluster, with its own connections and login. Any number of threads may use it at once.
 *
 * <p>The library fails over between HSMs and stays logged in by ticket, so no password is kept or
 * sent twice. The connections close when this object becomes unreachable.
 */
public final class Hsm {
    private static final int VERSION = 1;
    private static final int RANDOM_BYTES_MAX = 16_384;
    private static final int WRAPPED_BYTES_MAX = 60_000;
    private static final byte[] NO_DATA = {};
    private static final Cleaner CLEANER = Cleaner.create();

    /** In the order of {@code Function} in the library's java/client.rs. */
    private enum Function {
        OPEN,
        CLOSE,
        LOG_IN,
        LOG_OUT,
        ENCRYPT,
        DECRYPT,
        SIGN,
        VERIFY,
        GENERATE_RANDOM,
        GENERATE_KEY,
        GENERATE_KEY_PAIR,
        WRAP_KEY,
        UNWRAP_KEY,
        DERIVE_KEY,
        CREATE_OBJECT,
        COPY_OBJECT,
        GET_OBJECT,
        SET_ATTRIBUTES,
        FIND_OBJECTS,
        DESTROY_OBJECT;

        private static final Function[] ALL = values();

        static Function of(Encoder request) {
            return ALL[request.byteAt(Long.BYTES)];
        }

        Encoder request(long client) {
            return new Encoder().u64(client).u8(ordinal());
        }
    }

    private interface Result<T> {
        T read(Decoder reply);
    }

    private final long client;
    private final String name;
    private final Log log;

    private Hsm(long client, String name, Log log) {
        this.client = client;
        this.name = name;
        this.log = log;
        byte[] close = Function.CLOSE.request(client).finish();
        CLEANER.register(this, () -> NativeLibrary.call(close, NO_DATA));
    }

    /**
     * Loads the library and reads the configuration, without connecting.
     *
     * @param toml the content of a configuration file, or empty for the library's own
     * @param cluster the name or ID of a cluster in it, or empty for the first
     */
    public static Hsm open(String toml, String cluster, Log log) throws HsmException {
        NativeLibrary.load();
        Encoder request = Function.OPEN.request(0).u8(VERSION).text(toml).text(cluster);
        return new Hsm(exchange(request, NO_DATA, Decoder::u64), cluster, log);
    }

    /** Logs a crypto user in with a PIN of the form {@code name:password}. */
    public void logIn(byte[] pin) throws HsmException {
        call(Function.LOG_IN.request(client), pin, Decoder::rest);
    }

    /** Logs out, which destroys the session keys. */
    public void logOut() throws HsmException {
        call(Function.LOG_OUT.request(client), Decoder::rest);
    }

    /** Encrypts a complete message. */
    public byte[] encrypt(Mechanism mechanism, long key, byte[] data) throws HsmException {
        return call(request(Function.ENCRYPT, mechanism).u64(key), data, Decoder::rest);
    }

    /** Decrypts a complete message. */
    public byte[] decrypt(Mechanism mechanism, long key, byte[] data) throws HsmException {
        return call(request(Function.DECRYPT, mechanism).u64(key), data, Decoder::rest);
    }

    /** Signs a digest, or computes the MAC of a message. */
    public byte[] sign(Mechanism mechanism, long key, byte[] data) throws HsmException {
        return call(request(Function.SIGN, mechanism).u64(key), data, Decoder::rest);
    }

    /** Verifies the signature of a digest, or fails with {@link Status#SIGNATURE_INVALID}. */
    public void verify(Mechanism mechanism, long key, byte[] data, byte[] signature)
            throws HsmException {
        call(request(Function.VERIFY, mechanism).u64(key).bytes(signature), data, Decoder::rest);
    }

    /** Fills an array from the HSM's generator. */
    public void random(byte[] out) throws HsmException {
        for (int offset = 0; offset < out.length;) {
            int length = Math.min(out.length - offset, RANDOM_BYTES_MAX);
            byte[] part =
                    call(Function.GENERATE_RANDOM.request(client).u16(length), Decoder::bytes);
            System.arraycopy(part, 0, out, offset, length);
            SecretBuffer.wipe(part);
            offset += length;
        }
    }

    /** Generates a secret key. */
    public HsmObject generate(Mechanism mechanism, Attributes template) throws HsmException {
        Encoder request = request(Function.GENERATE_KEY, mechanism);
        return call(request.attributes(template), Decoder::object);
    }

    /** Generates a key pair, and returns the public key first. */
    public List<HsmObject> generatePair(
            Mechanism mechanism, Attributes publicKey, Attributes privateKey) throws HsmException {
        Encoder request = request(Function.GENERATE_KEY_PAIR, mechanism);
        request.attributes(publicKey).attributes(privateKey);
        return call(request, reply -> List.of(reply.object(), reply.object()));
    }

    /** Wraps a key. */
    public byte[] wrap(Mechanism mechanism, long wrappingKey, long key) throws HsmException {
        Encoder request = request(Function.WRAP_KEY, mechanism);
        return call(request.u64(wrappingKey).u64(key), Decoder::bytes);
    }

    /** Unwraps a key. */
    public HsmObject unwrap(
            Mechanism mechanism, long unwrappingKey, byte[] wrapped, Attributes template)
            throws HsmException {
        if (wrapped.length > WRAPPED_BYTES_MAX) {
            throw new HsmException(Status.WRAPPED_KEY_INVALID, "the wrapped key is too long");
        }
        Encoder request = request(Function.UNWRAP_KEY, mechanism).u64(unwrappingKey);
        return call(request.bytes(wrapped).attributes(template), Decoder::object);
    }

    /** Derives a key. */
    public HsmObject derive(Mechanism mechanism, long baseKey, Attributes template)
            throws HsmException {
        Encoder request = request(Function.DERIVE_KEY, mechanism).u64(baseKey);
        return call(request.attributes(template), Decoder::object);
    }

    /** Imports a key. */
    public HsmObject create(Attributes template) throws HsmException {
        return call(Function.CREATE_OBJECT.request(client).attributes(template), Decoder::object);
    }

    /** Copies an object. */
    public HsmObject copy(long object, Attributes changes) throws HsmException {
        Encoder request = Function.COPY_OBJECT.request(client).u64(object);
        return call(request.attributes(changes), Decoder::object);
    }

    /** Fetches an object's current attributes. */
    public HsmObject get(long object) throws HsmException {
        return call(Function.GET_OBJECT.request(client).u64(object), Decoder::object);
    }

    /** Changes an object's attributes. */
    public HsmObject set(long object, Attributes changes) throws HsmException {
        Encoder request = Function.SET_ATTRIBUTES.request(client).u64(object);
        return call(request.attributes(changes), Decoder::object);
    }

    /** Returns all visible objects that match a template. */
    public List<HsmObject> find(Attributes template) throws HsmException {
        List<HsmObject> found = new ArrayList<>();
        boolean hasMore = true;
        while (hasMore) {
            long after = found.isEmpty() ? 0 : found.get(found.size() - 1).handle();
            Encoder request = Function.FIND_OBJECTS.request(client).attributes(template);
            hasMore = call(request.u64(after), reply -> readPage(reply, found));
        }
        return found;
    }

    /** Destroys an object. */
    public void destroy(long object) throws HsmException {
        call(Function.DESTROY_OBJECT.request(client).u64(object), Decoder::rest);
    }

    /** Adds a page to {@code found}, and returns whether another follows. */
    private static boolean readPage(Decoder reply, List<HsmObject> found) {
        for (int count = reply.u8(); count > 0; count--) {
            found.add(reply.object());
        }
        return reply.u8() != 0;
    }

    private Encoder request(Function function, Mechanism mechanism) {
        return function.request(client).mechanism(mechanism);
    }

    private <T> T call(Encoder request, Result<T> result) throws HsmException {
        return call(request, NO_DATA, result);
    }

    private <T> T call(Encoder request, byte[] data, Result<T> result) throws HsmException {
        Function function = Function.of(request);
        try {
            T value = exchange(request, data, result);
            boolean isLogin = function == Function.LOG_IN || function == Function.LOG_OUT;
            report(isLogin ? Log.Level.INFO : Log.Level.DEBUG, function, "succeeded");
            return value;
        } catch (HsmException e) {
            boolean isFault = e.status() == Status.UNREACHABLE || e.status() == Status.OTHER;
            report(isFault ? Log.Level.ERROR : Log.Level.WARN, function, e.getMessage());
            throw e;
        } finally {
            // The cleaner must not close the client during its last call.
            Reference.reachabilityFence(this);
        }
    }

    private void report(Log.Level severity, Function function, String outcome) {
        if (log.includes(severity)) {
            log.write(severity, "[" + name + "] " + function + ": " + outcome);
        }
    }

    private static <T> T exchange(Encoder request, byte[] data, Result<T> result)
            throws HsmException {
        byte[] encoded = request.finish();
        byte[] replied;
        try {
            replied = NativeLibrary.call(encoded, data);
        } finally {
            SecretBuffer.wipe(encoded);
        }
        if (replied == null) {
            throw new HsmException(Status.OTHER, "the library panicked or ran out of memory");
        }
        try (Decoder reply = new Decoder(replied)) {
            long returnValue = reply.u64();
            if (returnValue != 0) {
                String detail = new String(reply.rest(), StandardCharsets.UTF_8);
                throw HsmException.of(returnValue, detail);
            }
            return result.read(reply);
        }
    }
}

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
    private static final int CREATION_ATTEMPTS_MAX = 8;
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

    private interface Request {
        Encoder encode() throws HsmException;
    }

    private final SessionKeys sessionKeys = new SessionKeys(this::destroy);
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
     * @param cluster the name or ID of a cluster in it, or empty for that of slot 0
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
    public byte[] encrypt(Mechanism mechanism, Handle key, byte[] data) throws HsmException {
        return call(request(Function.ENCRYPT, mechanism).handle(key), data, Decoder::rest);
    }

    /** Decrypts a complete message. */
    public byte[] decrypt(Mechanism mechanism, Handle key, byte[] data) throws HsmException {
        return call(request(Function.DECRYPT, mechanism).handle(key), data, Decoder::rest);
    }

    /** Signs a digest or a message, or computes a MAC. */
    public byte[] sign(Mechanism mechanism, Handle key, byte[] data) throws HsmException {
        return call(request(Function.SIGN, mechanism).handle(key), data, Decoder::rest);
    }

    /** Verifies a signature, or fails with {@link Status#SIGNATURE_INVALID}. */
    public void verify(Mechanism mechanism, Handle key, byte[] data, byte[] signature)
            throws HsmException {
        call(request(Function.VERIFY, mechanism).handle(key).bytes(signature), data, Decoder::rest);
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
        return createKey(() -> request(Function.GENERATE_KEY, mechanism), template);
    }

    /** Generates a key pair, and returns the public key first. */
    public List<HsmObject> generatePair(
            Mechanism mechanism, Attributes publicKey, Attributes privateKey) throws HsmException {
        Request request = () -> request(Function.GENERATE_KEY_PAIR, mechanism);
        return createKeys(request, List.of(publicKey, privateKey));
    }

    /** Wraps a key. */
    public byte[] wrap(Mechanism mechanism, Handle wrappingKey, Handle key) throws HsmException {
        Encoder request = request(Function.WRAP_KEY, mechanism);
        return call(request.handle(wrappingKey).handle(key), Decoder::bytes);
    }

    /** Unwraps a key. */
    public HsmObject unwrap(
            Mechanism mechanism, Handle unwrappingKey, byte[] wrapped, Attributes template)
            throws HsmException {
        if (wrapped.length > WRAPPED_BYTES_MAX) {
            throw new HsmException(Status.WRAPPED_KEY_INVALID, "the wrapped key is too long");
        }
        Request request =
                () -> request(Function.UNWRAP_KEY, mechanism).handle(unwrappingKey).bytes(wrapped);
        return createKey(request, template);
    }

    /** Derives a key. */
    public HsmObject derive(Mechanism mechanism, Handle baseKey, Attributes template)
            throws HsmException {
        return createKey(() -> request(Function.DERIVE_KEY, mechanism).handle(baseKey), template);
    }

    /** Imports a key. */
    public HsmObject create(Attributes template) throws HsmException {
        return createKey(() -> Function.CREATE_OBJECT.request(client), template);
    }

    /** Copies an object. */
    public HsmObject copy(Handle object, Attributes changes) throws HsmException {
        Encoder request = Function.COPY_OBJECT.request(client).handle(object);
        return call(request.attributes(changes), Decoder::object);
    }

    /** Fetches an object's current attributes. */
    public HsmObject get(Handle object) throws HsmException {
        return sessionKeys.share(
                call(Function.GET_OBJECT.request(client).handle(object), Decoder::object));
    }

    /** Changes an object's attributes. */
    public HsmObject set(Handle object, Attributes changes) throws HsmException {
        Encoder request = Function.SET_ATTRIBUTES.request(client).handle(object);
        return sessionKeys.share(call(request.attributes(changes), Decoder::object));
    }

    /** Returns all visible objects that match a template. */
    public List<HsmObject> find(Attributes template) throws HsmException {
        // A search would revive the unreachable keys that it finds.
        sessionKeys.destroyAll();
        List<HsmObject> found = new ArrayList<>();
        boolean hasMore = true;
        while (hasMore) {
            long after = found.isEmpty() ? 0 : found.get(found.size() - 1).handle().value();
            Encoder request = Function.FIND_OBJECTS.request(client).attributes(template);
            hasMore = call(request.u64(after), reply -> readPage(reply, found));
        }
        return found;
    }

    /** Destroys an object. */
    public void destroy(Handle object) throws HsmException {
        call(Function.DESTROY_OBJECT.request(client).handle(object), Decoder::rest);
        sessionKeys.forget(object);
    }

    private HsmObject createKey(Request start, Attributes template) throws HsmException {
        return createKeys(start, List.of(template)).get(0);
    }

    /** Sends a request that ends with one template for each new key. */
    private List<HsmObject> createKeys(Request start, List<Attributes> templates)
            throws HsmException {
        for (int attempt = 1;; attempt++) {
            Encoder request = start.encode();
            for (Attributes template : templates) {
                request.attributes(template);
            }
            long destroyed = sessionKeys.destroyedCount();
            try {
                List<HsmObject> keys = call(request, reply -> readNewKeys(reply, templates));
                sessionKeys.destroySome();
                return keys;
            } catch (HsmException e) {
                if (e.status() != Status.FULL || attempt == CREATION_ATTEMPTS_MAX
                    || !sessionKeys.makeRoom(destroyed)) {
                    throw e;
                }
            }
        }
    }

    private List<HsmObject> readNewKeys(Decoder reply, List<Attributes> templates) {
        List<HsmObject> keys = new ArrayList<>();
        for (Attributes template : templates) {
            HsmObject key = reply.object();
            sessionKeys.add(key, template);
            keys.add(key);
        }
        return keys;
    }

    /** Adds a page to {@code found}, and returns whether another follows. */
    private boolean readPage(Decoder reply, List<HsmObject> found) {
        for (int count = reply.u8(); count > 0; count--) {
            found.add(sessionKeys.share(reply.object()));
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
            // Neither the client nor a key may be released during its last call.
            Reference.reachabilityFence(this);
            Reference.reachabilityFence(request);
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

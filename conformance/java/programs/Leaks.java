import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Provider;
import java.security.Signature;
import java.util.Map;
import java.util.stream.Stream;
import javax.crypto.AEADBadTagException;
import javax.crypto.Cipher;
import javax.crypto.SecretKey;
import javax.crypto.spec.GCMParameterSpec;

/** The given number of operations, including failed and abandoned ones, leave nothing behind. */
final class Leaks {
    /** Generating, wrapping and destroying a key each wait for the audit log's disk. */
    private static final int OPERATIONS_PER_KEY = 500;
    private static final int OPERATIONS_PER_ROUND = 4;
    private static final int ROUNDS_PER_KEY = OPERATIONS_PER_KEY / OPERATIONS_PER_ROUND;
    /** Less than nine bytes for each of a million operations. */
    private static final long GROWTH_KIB_MAX = 8 * 1024;

    private Leaks() {}

    public static void main(String[] args) throws Exception {
        int keys = Integer.parseInt(args[0]) / OPERATIONS_PER_KEY;
        Provider hsm = Fixtures.provider();
        KeyPair pair = KeyPairGenerator.getInstance("EC", hsm).generateKeyPair();
        run(hsm, pair, keys / 10);
        long resident = residentKib();
        long descriptors = descriptors();
        run(hsm, pair, keys);
        long growth = residentKib() - resident;
        System.out.println("resident memory grew by " + growth + " KiB");
        Check.that(growth < GROWTH_KIB_MAX, "native memory");
        Check.that(descriptors() <= descriptors, "descriptors");
        Check.that(Fixtures.store(hsm).getKeys(new KeyAttributesMap()).size() == 2, "keys");
    }

    private static void run(Provider hsm, KeyPair pair, int keys) throws Exception {
        byte[] message = new byte[256];
        Signature ecdsa = Signature.getInstance("SHA256withECDSA", hsm);
        for (int count = 0; count < keys; count++) {
            SecretKey key = Fixtures.aes(hsm, Map.of());
            for (int round = 0; round < ROUNDS_PER_KEY; round++) {
                useCiphers(hsm, key, message);
            }
            Fixtures.cipher(hsm, "AESWrap/ECB/NoPadding", Cipher.WRAP_MODE, key, null).wrap(key);
            Fixtures.verifies(
                    ecdsa, pair.getPublic(), message,
                    Fixtures.sign(ecdsa, pair.getPrivate(), message));
            key.destroy();
        }
    }

    /** Two operations succeed, one is abandoned, and one fails. */
    private static void useCiphers(Provider hsm, SecretKey key, byte[] message) throws Exception {
        Fixtures.roundTrip(hsm, key, message);
        Fixtures.cipher(hsm, "AES/CBC/NoPadding", Cipher.ENCRYPT_MODE, key, null).update(message);
        Cipher gcm = Fixtures.cipher(
                hsm, Fixtures.GCM, Cipher.DECRYPT_MODE, key,
                new GCMParameterSpec(128, message, 0, 12));
        Check.fails(AEADBadTagException.class, "", () -> gcm.doFinal(message));
    }

    private static long residentKib() throws IOException {
        String status = Files.readString(Path.of("/proc/self/status"));
        return Long.parseLong(status.replaceAll("(?s).*RssAnon:\\s*(\\d+).*", "$1"));
    }

    private static long descriptors() throws IOException {
        try (Stream<Path> open = Files.list(Path.of("/proc/self/fd"))) {
            return open.count();
        }
    }
}

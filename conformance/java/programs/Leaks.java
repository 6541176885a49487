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

/** A million operations, including failed and abandoned ones, leave nothing behind. */
final class Leaks {
    private static final int OPERATIONS_PER_ROUND = 10;
    private static final int ROUNDS = 1_000_000 / OPERATIONS_PER_ROUND;
    /** Less than nine bytes for each operation. */
    private static final long GROWTH_KIB_MAX = 8 * 1024;

    private Leaks() {}

    public static void main(String[] args) throws Exception {
        Provider hsm = Fixtures.provider();
        KeyPair pair = KeyPairGenerator.getInstance("EC", hsm).generateKeyPair();
        run(hsm, pair, ROUNDS / 5);
        long resident = residentKib();
        long descriptors = descriptors();
        run(hsm, pair, ROUNDS);
        long growth = residentKib() - resident;
        System.out.println("resident memory grew by " + growth + " KiB");
        Check.that(growth < GROWTH_KIB_MAX, "native memory");
        Check.that(descriptors() <= descriptors, "descriptors");
        Check.that(Fixtures.store(hsm).getKeys(new KeyAttributesMap()).size() == 2, "keys");
    }

    private static void run(Provider hsm, KeyPair pair, int rounds) throws Exception {
        byte[] message = new byte[256];
        Signature ecdsa = Signature.getInstance("SHA256withECDSA", hsm);
        for (int round = 0; round < rounds; round++) {
            SecretKey key = Fixtures.aes(hsm, Map.of());
            Fixtures.roundTrip(hsm, key, message);
            Fixtures.cipher(hsm, "AES/CBC/NoPadding", Cipher.ENCRYPT_MODE, key, null)
                    .update(message);
            Cipher gcm = Fixtures.cipher(
                    hsm, Fixtures.GCM, Cipher.DECRYPT_MODE, key,
                    new GCMParameterSpec(128, message, 0, 12));
            Check.fails(AEADBadTagException.class, "", () -> gcm.doFinal(message));
            Fixtures.cipher(hsm, "AESWrap/ECB/NoPadding", Cipher.WRAP_MODE, key, null).wrap(key);
            Fixtures.verifies(
                    ecdsa, pair.getPublic(), message,
                    Fixtures.sign(ecdsa, pair.getPrivate(), message));
            key.destroy();
        }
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

import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import com.amazonaws.cloudhsm.jce.provider.attributes.EcParams;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyPairAttributesMapBuilder;
import java.security.Key;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Provider;
import java.security.Signature;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import javax.crypto.SecretKey;

/**
 * Threads that use token keys until standard input ends. At the start and after each line of input,
 * prints "working" once every thread has made progress. Any failure ends the program.
 */
final class Failover {
    private static final int THREADS = 32;
    private static final int ROUNDS = 5;

    private static volatile CountDownLatch progress = new CountDownLatch(THREADS);

    private Failover() {}

    public static void main(String[] args) throws Exception {
        CloudHsmProvider hsm = new CloudHsmProvider();
        hsm.login(null, Fixtures.pin(args[0]));
        SecretKey key = Fixtures.aes(hsm, Map.of(KeyAttribute.TOKEN, true));
        KeyPairGenerator generator = KeyPairGenerator.getInstance("EC", hsm);
        generator.initialize(new KeyPairAttributesMapBuilder()
                                     .withPublic(KeyAttribute.EC_PARAMS, EcParams.EC_CURVE_PRIME256)
                                     .withPublic(KeyAttribute.TOKEN, true)
                                     .withPrivate(KeyAttribute.TOKEN, true)
                                     .build());
        KeyPair pair = generator.generateKeyPair();
        for (int number = 0; number < THREADS; number++) {
            // The longer messages take several commands.
            byte[] message = Fixtures.random(number % 4 == 0 ? 150_000 : 100);
            Thread thread = new Thread(() -> work(hsm, key, pair, message));
            thread.setDaemon(true);
            thread.start();
        }
        while (true) {
            progress.await();
            System.out.println("working");
            if (System.in.read() < 0) {
                return;
            }
            progress = new CountDownLatch(THREADS);
        }
    }

    private static void work(Provider hsm, Key key, KeyPair pair, byte[] message) {
        try {
            Signature ecdsa = Signature.getInstance("SHA256withECDSA", hsm);
            CountDownLatch reported = null;
            while (true) {
                CountDownLatch current = progress;
                for (int round = 0; round < ROUNDS; round++) {
                    Fixtures.roundTrip(hsm, key, message);
                    byte[] signed = Fixtures.sign(ecdsa, pair.getPrivate(), message);
                    Check.that(
                            Fixtures.verifies(ecdsa, pair.getPublic(), message, signed), "ECDSA");
                }
                if (current != reported) {
                    current.countDown();
                    reported = current;
                }
            }
        } catch (Exception | AssertionError e) {
            e.printStackTrace();
            System.exit(1);
        }
    }
}

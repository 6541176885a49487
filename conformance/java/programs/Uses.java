import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import java.security.PrivateKey;
import java.security.ProviderException;
import java.security.Signature;
import java.security.SignatureException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Threads that sign with one key until standard input ends, and then print the number of their
 * signatures. At the start and after each line of input, prints "working" after further signatures.
 */
final class Uses {
    private static final int THREADS = 4;
    private static final int SIGNATURES_PER_STEP = 200;

    private static final AtomicLong SIGNED = new AtomicLong();
    private static volatile CountDownLatch progress = new CountDownLatch(SIGNATURES_PER_STEP);
    private static volatile boolean isOver;

    private Uses() {}

    public static void main(String[] args) throws Exception {
        CloudHsmProvider hsm = new CloudHsmProvider();
        hsm.login(null, Fixtures.pin(args[0]));
        PrivateKey key = (PrivateKey) Fixtures.store(hsm).getKey(args[1], null);
        List<Thread> threads = new ArrayList<>();
        for (int number = 0; number < THREADS; number++) {
            Signature ecdsa = Signature.getInstance("SHA256withECDSA", hsm);
            threads.add(new Thread(() -> work(ecdsa, key)));
        }
        threads.forEach(Thread::start);
        do {
            progress = new CountDownLatch(SIGNATURES_PER_STEP);
            progress.await();
            System.out.println("working");
        } while (System.in.read() >= 0);
        isOver = true;
        for (Thread thread : threads) {
            thread.join();
        }
        System.out.println(SIGNED.get());
    }

    private static void work(Signature ecdsa, PrivateKey key) {
        while (!isOver) {
            try {
                Fixtures.sign(ecdsa, key, new byte[100]);
                SIGNED.incrementAndGet();
                progress.countDown();
            } catch (ProviderException | SignatureException unreachable) {
                // No HSM answers while the server restarts. Such a call must not be counted.
                Thread.yield();
            } catch (Exception e) {
                e.printStackTrace();
                System.exit(1);
            }
        }
    }
}

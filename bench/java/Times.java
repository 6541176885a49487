import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import java.nio.ByteBuffer;
import java.security.AuthProvider;
import java.security.GeneralSecurityException;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.Provider;
import java.security.Security;
import java.security.Signature;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import javax.crypto.Cipher;
import javax.crypto.KeyGenerator;
import javax.crypto.SecretKey;
import javax.crypto.spec.GCMParameterSpec;
import javax.security.auth.callback.PasswordCallback;

/**
 * Prints the microseconds per operation of the Java provider and of SunPKCS11, as JSON. The two
 * take turns, so that both see the same load. Arguments: SoftHSM's library, and the PIN of both.
 */
final class Times {
    private static final int TURNS = 21;
    private static final int OPERATIONS_PER_TURN = 2000;
    private static final byte[] MESSAGE = new byte[1024];

    private Times() {}

    public static void main(String[] args) throws Exception {
        AuthProvider ours = new CloudHsmProvider();
        String configuration = "--name=SoftHSM\nslotListIndex=0\nlibrary=" + args[0];
        AuthProvider theirs =
                (AuthProvider) Security.getProvider("SunPKCS11").configure(configuration);
        for (AuthProvider provider : List.of(ours, theirs)) {
            provider.login(
                    null,
                    asked -> ((PasswordCallback) asked[0]).setPassword(args[1].toCharArray()));
        }
        String gcm = compare("gcm", gcm(ours), gcm(theirs));
        System.out.println("{" + gcm + "," + compare("p256", p256(ours), p256(theirs)) + "}");
    }

    private static Callable<byte[]> gcm(Provider provider) throws GeneralSecurityException {
        KeyGenerator generator = KeyGenerator.getInstance("AES", provider);
        generator.init(256);
        SecretKey key = generator.generateKey();
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding", provider);
        ByteBuffer iv = ByteBuffer.allocate(12);
        return () -> {
            iv.putLong(0, iv.getLong(0) + 1);
            cipher.init(Cipher.ENCRYPT_MODE, key, new GCMParameterSpec(128, iv.array()));
            return cipher.doFinal(MESSAGE);
        };
    }

    private static Callable<byte[]> p256(Provider provider) throws GeneralSecurityException {
        KeyPairGenerator generator = KeyPairGenerator.getInstance("EC", provider);
        generator.initialize(256);
        PrivateKey key = generator.generateKeyPair().getPrivate();
        Signature signature = Signature.getInstance("SHA256withECDSA", provider);
        return () -> {
            signature.initSign(key);
            signature.update(MESSAGE);
            return signature.sign();
        };
    }

    /** Reports the median turn, which excludes the JIT compiler's warm-up. */
    private static String compare(String name, Callable<?> ours, Callable<?> theirs)
            throws Exception {
        double[][] times = new double[2][TURNS];
        for (int turn = 0; turn < TURNS; turn++) {
            times[0][turn] = microseconds(ours);
            times[1][turn] = microseconds(theirs);
        }
        Stream.of(times).forEach(Arrays::sort);
        String format = "\"%1$s_us\":%2$.1f,\"%1$s_softhsm_us\":%3$.1f";
        return String.format(Locale.ROOT, format, name, times[0][TURNS / 2], times[1][TURNS / 2]);
    }

    private static double microseconds(Callable<?> operation) throws Exception {
        long start = System.nanoTime();
        for (int count = 0; count < OPERATIONS_PER_TURN; count++) {
            operation.call();
        }
        return (System.nanoTime() - start) / 1e3 / OPERATIONS_PER_TURN;
    }
}

import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import java.security.Key;
import java.security.KeyStore;
import java.util.Arrays;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;

/** An application that uses a key whose management needs a quorum. */
final class ManagedKey {
    private ManagedKey() {}

    public static void main(String[] args) throws Exception {
        CloudHsmProvider hsm = new CloudHsmProvider();
        hsm.login(null, Fixtures.pin(args[0]));
        KeyStore store = Fixtures.store(hsm);
        Key key = store.getKey(args[1], null);
        byte[] record = new byte[100];
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding", hsm);
        cipher.init(Cipher.ENCRYPT_MODE, key);
        byte[] encrypted = cipher.doFinal(record);
        cipher.init(Cipher.DECRYPT_MODE, key, new GCMParameterSpec(128, cipher.getIV()));
        System.out.println(Arrays.equals(record, cipher.doFinal(encrypted)));
    }
}

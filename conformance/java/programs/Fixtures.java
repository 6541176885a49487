import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import com.amazonaws.cloudhsm.jce.provider.KeyStoreWithAttributes;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.security.Key;
import java.security.PrivateKey;
import java.security.Provider;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.Security;
import java.security.Signature;
import java.security.spec.AlgorithmParameterSpec;
import java.util.Map;
import javax.crypto.Cipher;
import javax.crypto.KeyGenerator;
import javax.crypto.SecretKey;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.callback.PasswordCallback;

/** Providers, keys and one-line operations for the test programs. */
final class Fixtures {
    static final String GCM = "AES/GCM/NoPadding";

    private Fixtures() {}

    /** Registers a provider that is logged in to the development HSM. */
    static CloudHsmProvider provider() throws Exception {
        CloudHsmProvider provider = new CloudHsmProvider();
        provider.login(null, pin("user:1234"));
        Security.addProvider(provider);
        return provider;
    }

    static CallbackHandler pin(String pin) {
        return asked -> ((PasswordCallback) asked[0]).setPassword(pin.toCharArray());
    }

    static byte[] random(int length) {
        byte[] bytes = new byte[length];
        new SecureRandom().nextBytes(bytes);
        return bytes;
    }

    static KeyAttributesMap attributes(Map<KeyAttribute, Object> values) throws Exception {
        KeyAttributesMap map = new KeyAttributesMap();
        for (Map.Entry<KeyAttribute, Object> value : values.entrySet()) {
            map.put(value.getKey(), value.getValue());
        }
        return map;
    }

    static SecretKey aes(Provider provider, Map<KeyAttribute, Object> values) throws Exception {
        KeyGenerator generator = KeyGenerator.getInstance("AES", provider);
        generator.init(attributes(values));
        return generator.generateKey();
    }

    static KeyStoreWithAttributes store(Provider provider) throws Exception {
        KeyStoreWithAttributes store = KeyStoreWithAttributes.getInstance("CloudHSM", provider);
        store.load(null, null);
        return store;
    }

    static Cipher cipher(
            Provider provider, String name, int mode, Key key, AlgorithmParameterSpec spec)
            throws Exception {
        Cipher cipher = Cipher.getInstance(name, provider);
        cipher.init(mode, key, spec);
        return cipher;
    }

    static void roundTrip(Provider provider, Key key, byte[] message) throws Exception {
        Cipher cipher = cipher(provider, GCM, Cipher.ENCRYPT_MODE, key, null);
        byte[] ciphertext = cipher.doFinal(message);
        cipher.init(Cipher.DECRYPT_MODE, key, cipher.getParameters());
        Check.same(message, cipher.doFinal(ciphertext), "AES-GCM");
    }

    static byte[] sign(Signature signature, PrivateKey key, byte[] message) throws Exception {
        signature.initSign(key);
        signature.update(message);
        return signature.sign();
    }

    static boolean verifies(Signature signature, PublicKey key, byte[] message, byte[] signed)
            throws Exception {
        signature.initVerify(key);
        signature.update(message);
        return signature.verify(signed);
    }
}

import com.cavium.cfm2.CFM2Exception;
import com.cavium.cfm2.LoginManager;
import com.cavium.key.parameter.CaviumAESKeyGenParameterSpec;
import java.security.Security;
import javax.crypto.KeyGenerator;
import javax.crypto.SecretKey;

/** What a tutorial for Client SDK 3 does. It never registers the provider. */
final class Tutorial {
    private Tutorial() {}

    public static void main(String[] args) throws Exception {
        // The guide exports these for its own example.
        System.setProperty("HSM_USER", "user");
        System.setProperty("HSM_PASSWORD", "1234");
        LoginManager manager = LoginManager.getInstance();
        Check.fails(
                CFM2Exception.class, "incorrect",
                () -> manager.login("PARTITION_1", "user", "wrong"));
        manager.login("PARTITION_1", "user", "1234");
        KeyGenerator generator = KeyGenerator.getInstance("AES", "Cavium");
        generator.init(new CaviumAESKeyGenParameterSpec(256, "tutorial", false, true));
        SecretKey key = generator.generateKey();
        manager.logout();
        manager.login("PARTITION_1", "user", "1234");
        Fixtures.roundTrip(Security.getProvider("Cavium"), key, new byte[100]);
    }
}

import com.amazonaws.cloudhsm.jce.jni.exception.AccountAlreadyLoggedInException;
import com.amazonaws.cloudhsm.jce.jni.exception.AccountLockedException;
import com.amazonaws.cloudhsm.jce.jni.exception.FailedLoginException;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmCluster;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmProviderConfig;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmServer;
import com.amazonaws.cloudhsm.jce.provider.OptionalParameters;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import java.security.AuthProvider;
import java.security.InvalidKeyException;
import java.security.Provider;
import java.util.Map;
import javax.crypto.SecretKey;
import javax.security.auth.login.LoginException;

/**
 * Logins to a remote cluster, beside the development HSM. Arguments: ID, host, port, CA, password.
 */
final class Logins {
    private static final int ATTEMPTS = 5;

    private Logins() {}

    public static void main(String[] args) throws Exception {
        CloudHsmServer server = CloudHsmServer.builder()
                                        .withHostIP(args[1])
                                        .withPort(Integer.parseInt(args[2]))
                                        .build();
        CloudHsmCluster cluster =
                CloudHsmCluster.builder()
                        .withClusterUniqueIdentifier(args[0])
                        .withServer(server)
                        .withHsmCAFilePath(args[3])
                        .withOptions(OptionalParameters.VALIDATE_KEY_AT_INIT, true)
                        .build();
        CloudHsmProviderConfig config =
                CloudHsmProviderConfig.builder().withCluster(cluster).build();
        Provider development = Fixtures.provider();
        CloudHsmProvider alice = new CloudHsmProvider(config);
        Check.that(alice.getName().equals(args[0]), "the provider has the cluster's name");
        alice.login(null, Fixtures.pin("alice:" + args[4]));
        Check.fails(
                AccountAlreadyLoggedInException.class, "log out",
                () -> alice.login(null, Fixtures.pin("alice:" + args[4])));
        SecretKey key = Fixtures.aes(
                alice, Map.of(KeyAttribute.LABEL, "alice's", KeyAttribute.TOKEN, true));
        Check.fails(
                InvalidKeyException.class, "another provider",
                () -> Fixtures.roundTrip(development, key, new byte[1]));

        // The last attempt is left only if no failure was repeated.
        CloudHsmProvider bob = new CloudHsmProvider(config);
        failToLogIn(bob, ATTEMPTS - 1);
        bob.login(null, Fixtures.pin("bob:" + args[4]));
        Check.that(
                Fixtures.store(bob).getKey("alice's", null) == null, "keys belong to their user");
        bob.logout();
        failToLogIn(bob, ATTEMPTS - 1);
        Check.fails(
                LoginException.class, "",
                () -> bob.login(null, Fixtures.pin("bob:wrong password")));
        Check.fails(
                AccountLockedException.class, "change-password",
                () -> bob.login(null, Fixtures.pin("bob:" + args[4])));
        Fixtures.roundTrip(alice, key, new byte[1]);
    }

    /** Numbers the wrong passwords, because the provider stops repeating one. */
    private static int guesses;

    private static void failToLogIn(AuthProvider provider, int times) {
        for (int count = 0; count < times; count++) {
            Check.fails(
                    FailedLoginException.class, "incorrect",
                    () -> provider.login(null, Fixtures.pin("bob:wrong " + guesses++)));
        }
    }
}

package com.cavium.cfm2;

import com.cavium.provider.CaviumProvider;
import java.io.IOException;
import java.security.Provider;
import java.security.ProviderException;
import java.security.Security;
import java.util.Arrays;
import java.util.Optional;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.callback.PasswordCallback;
import javax.security.auth.login.LoginException;

/** The login of Client SDK 3, for its tutorials. It applies to the provider {@code Cavium}. */
public final class LoginManager {
    private static final LoginManager INSTANCE = new LoginManager();

    private LoginManager() {}

    /** Returns the only instance. */
    public static LoginManager getInstance() {
        return INSTANCE;
    }

    /**
     * Logs in, after registering the provider if the program has not.
     *
     * @param partition ignored, because a cluster has only one
     */
    public synchronized void login(String partition, String user, String password)
            throws CFM2Exception {
        char[] pin = (user + ":" + password).toCharArray();
        try {
            if (registered().isEmpty()) {
                Security.addProvider(new CaviumProvider());
            }
            CallbackHandler handler =
                    callbacks -> ((PasswordCallback) callbacks[0]).setPassword(pin);
            registered().orElseThrow().login(null, handler);
        } catch (IOException | LoginException | ProviderException e) {
            throw new CFM2Exception(e);
        } finally {
            Arrays.fill(pin, '\0');
        }
    }

    /** Logs out, which destroys the keys that are not persistent. */
    public synchronized void logout() throws CFM2Exception {
        try {
            if (registered().isPresent()) {
                registered().orElseThrow().logout();
            }
        } catch (LoginException e) {
            throw new CFM2Exception(e);
        }
    }

    private static Optional<CaviumProvider> registered() {
        Provider provider = Security.getProvider(CaviumProvider.NAME);
        return provider instanceof CaviumProvider cavium ? Optional.of(cavium) : Optional.empty();
    }
}

package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.jni.exception.ProviderInitializationException;
import java.io.IOException;
import java.io.Serial;
import java.security.AuthProvider;
import javax.security.auth.Subject;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.callback.PasswordCallback;
import javax.security.auth.login.LoginException;
import strongroom.jce.Log;

/**
 * The provider for one cluster and one user. Each instance has its own login and session keys.
 *
 * <p>The constructors log in if {@code HSM_USER} and {@code HSM_PASSWORD} are system properties or
 * environment variables. A failed login is never repeated.
 */
@SuppressWarnings("this-escape") // Each service must refer to its provider.
public class CloudHsmProvider extends AuthProvider {
    /** The name of a provider that has no configuration. */
    public static final String PROVIDER_NAME = "CloudHSM";
    /** The type of the provider's key store. */
    public static final String CLOUDHSM_KEYSTORE_TYPE = "CloudHSM";

    @Serial private static final long serialVersionUID = 1;

    private final transient Token token;
    private transient volatile CallbackHandler defaultHandler;

    /**
     * Creates the provider for the cluster in slot 0 of the PKCS#11 library's configuration.
     *
     * @throws IOException never; programs written for AWS catch it
     * @throws ProviderInitializationException if the library or its configuration is unusable
     * @throws LoginException if implicit credentials are incomplete or refused
     */
    public CloudHsmProvider() throws IOException, ProviderInitializationException, LoginException {
        this(PROVIDER_NAME, Token.open("", "", false, Log.NONE));
    }

    /** Creates a provider that is named after the cluster's unique identifier. */
    public CloudHsmProvider(CloudHsmProviderConfig config)
            throws IOException, ProviderInitializationException, LoginException {
        this(config.cluster().providerName(), config.cluster().open(config.log()));
    }

    private CloudHsmProvider(String name, Token token) throws LoginException {
        super(name, "5", "Strongroom's provider for programs written for AWS CloudHSM");
        this.token = token;
        Services.of(this, token).forEach(this::putService);
        Login.implicitly(token.hsm());
    }

    /** Logs in with the {@code user:password} that a {@link PasswordCallback} receives. */
    @Override
    public void login(Subject subject, CallbackHandler handler) throws LoginException {
        Login.withHandler(token.hsm(), handler == null ? defaultHandler : handler);
    }

    /** Logs out and destroys the {@code PRIVATE} session keys. Without a login, it does nothing. */
    @Override
    public void logout() throws LoginException {
        Login.end(token.hsm());
    }

    @Override
    public void setCallbackHandler(CallbackHandler handler) {
        defaultHandler = handler;
    }

    Token token() {
        return token;
    }
}

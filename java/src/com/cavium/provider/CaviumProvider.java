package com.cavium.provider;

import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import java.io.IOException;
import java.io.Serial;
import java.security.AuthProvider;
import java.security.NoSuchAlgorithmException;
import javax.security.auth.Subject;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.login.LoginException;

/** The provider of Client SDK 3, reduced to what its tutorials use: AES keys and AES-GCM. */
public final class CaviumProvider extends AuthProvider {
    /** The provider's name. */
    public static final String NAME = "Cavium";

    @Serial private static final long serialVersionUID = 1;

    private final CloudHsmProvider delegate;
    /** Whether the constructor's login with {@code HSM_USER}, if any, still applies. */
    private boolean isImplicit = true;

    /**
     * Creates the provider over a {@link CloudHsmProvider} of its own.
     *
     * @throws IOException if implicit credentials are refused
     */
    public CaviumProvider() throws IOException {
        super(NAME, "3", "Strongroom's provider for tutorials of AWS CloudHSM Client SDK 3");
        try {
            delegate = new CloudHsmProvider();
        } catch (LoginException e) {
            throw new IOException(e.getMessage(), e);
        }
        adopt("KeyGenerator", "AES");
        adopt("Cipher", "AES/GCM/NoPadding");
    }

    /** Logs in. The first call ends an implicit login, which tutorials do not expect. */
    @Override
    public synchronized void login(Subject subject, CallbackHandler handler) throws LoginException {
        if (isImplicit) {
            isImplicit = false;
            delegate.logout();
        }
        delegate.login(subject, handler);
    }

    @Override
    public void logout() throws LoginException {
        delegate.logout();
    }

    @Override
    public void setCallbackHandler(CallbackHandler handler) {
        delegate.setCallbackHandler(handler);
    }

    private void adopt(String type, String algorithm) {
        Service service = delegate.getService(type, algorithm);
        putService(new Service(this, type, algorithm, service.getClassName(), null, null) {
            @Override
            public Object newInstance(Object parameter) throws NoSuchAlgorithmException {
                return service.newInstance(parameter);
            }
        });
    }
}

package com.amazonaws.cloudhsm.jce.provider;

import java.lang.StackWalker.StackFrame;
import java.security.KeyFactory;
import java.security.KeyPairGenerator;
import java.security.Provider;
import java.security.Security;
import java.security.Signature;
import java.util.stream.Stream;

/**
 * Leaves EdDSA and ML-DSA to other providers when a program names none. Programs that put this
 * provider first rely on software keys for these, which have an encoding and need no login.
 *
 * <p>Only the call stack tells a provider whether it was named.
 */
final class DefaultProvider {
    private DefaultProvider() {}

    /** Returns whether the JCA should go on to the next provider of this service. */
    static boolean isAnother(Provider.Service service) {
        return !ParameterSet.named(service.getAlgorithm()).isEmpty()
                && JdkSigners.STACK.walk(frames -> frames.anyMatch(DefaultProvider::choosesByOrder))
                && Stream.of(Security.getProviders()).anyMatch(other -> replaces(other, service));
    }

    private static boolean replaces(Provider other, Provider.Service service) {
        return other.getService("KeyStore", CloudHsmProvider.CLOUDHSM_KEYSTORE_TYPE) == null
                && other.getService(service.getType(), service.getAlgorithm()) != null;
    }

    private static boolean choosesByOrder(StackFrame frame) {
        Class<?> engine = frame.getDeclaringClass();
        if (engine == KeyPairGenerator.class || engine == KeyFactory.class) {
            return frame.getMethodName().equals("getInstance")
                    && frame.getMethodType().parameterCount() == 1;
        }
        // A signature chooses by its key, unless another call precedes the initialization.
        return engine.getNestHost() == Signature.class
                && frame.getMethodName().equals("chooseFirstProvider");
    }
}

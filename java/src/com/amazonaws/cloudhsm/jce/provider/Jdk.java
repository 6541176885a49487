package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import java.io.IOException;
import java.security.AlgorithmParameters;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.MessageDigest;
import java.security.ProviderException;
import java.security.spec.AlgorithmParameterSpec;
import strongroom.jce.Hash;

/** The JDK's own providers, for hashing and for encodings, whatever the order of providers. */
final class Jdk {
    /** A call that fails only if the JDK lacks a standard algorithm. */
    interface Call<T> {
        T run() throws GeneralSecurityException, IOException;
    }

    private Jdk() {}

    static <T> T require(Call<T> call) {
        try {
            return call.run();
        } catch (GeneralSecurityException | IOException e) {
            throw new ProviderException("the JDK's own provider failed: " + e.getMessage(), e);
        }
    }

    static MessageDigest digest(Hash hash) {
        return require(() -> MessageDigest.getInstance(hash.standardName, "SUN"));
    }

    static KeyFactory keyFactory(KeyType type) {
        String provider = type == KeyType.RSA ? "SunRsaSign" : "SunEC";
        return require(() -> KeyFactory.getInstance(type.name(), provider));
    }

    /** Returns null if {@code spec} is null. */
    static AlgorithmParameters parameters(String algorithm, AlgorithmParameterSpec spec) {
        if (spec == null) {
            return null;
        }
        return require(() -> {
            AlgorithmParameters parameters = AlgorithmParameters.getInstance(algorithm);
            parameters.init(spec);
            return parameters;
        });
    }
}

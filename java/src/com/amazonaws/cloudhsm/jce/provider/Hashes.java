package com.amazonaws.cloudhsm.jce.provider;

import java.security.InvalidAlgorithmParameterException;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.MGF1ParameterSpec;
import strongroom.jce.Hash;

/** Reads the hash functions in the parameters of PSS and OAEP. */
final class Hashes {
    private Hashes() {}

    static Hash named(String name) throws InvalidAlgorithmParameterException {
        String refusal = name + " is not SHA-1, SHA-224, SHA-256, SHA-384 or SHA-512";
        return Hash.named(name).orElseThrow(() -> new InvalidAlgorithmParameterException(refusal));
    }

    static Hash ofMask(String function, AlgorithmParameterSpec parameters)
            throws InvalidAlgorithmParameterException {
        if (!function.equalsIgnoreCase("MGF1") || !(parameters instanceof MGF1ParameterSpec mgf1)) {
            throw new InvalidAlgorithmParameterException("the mask function must be MGF1");
        }
        return named(mgf1.getDigestAlgorithm());
    }
}

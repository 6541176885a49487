package com.amazonaws.cloudhsm.jce.provider;

import java.io.Serial;
import java.security.SecureRandomSpi;
import strongroom.jce.HsmException;

/** The HSM's random number generator. */
final class HsmRandom extends SecureRandomSpi {
    @Serial private static final long serialVersionUID = 1;

    private final transient Token token;

    HsmRandom(Token token) {
        this.token = token;
    }

    /** The HSM accepts no seed. */
    @Override
    protected void engineSetSeed(byte[] seed) {}

    @Override
    protected void engineNextBytes(byte[] bytes) {
        try {
            token.hsm().random(bytes);
        } catch (HsmException e) {
            throw Failures.unchecked(e);
        }
    }

    @Override
    protected byte[] engineGenerateSeed(int length) {
        byte[] seed = new byte[length];
        engineNextBytes(seed);
        return seed;
    }
}

package com.amazonaws.cloudhsm.jce.provider;

import java.security.MessageDigest;
import java.security.MessageDigestSpi;
import strongroom.jce.Hash;

/** A hash function. As at AWS, it runs in this process. */
final class LocalDigest extends MessageDigestSpi implements Cloneable {
    private MessageDigest digest;

    LocalDigest(Hash hash) {
        digest = Jdk.digest(hash);
    }

    @Override
    public Object clone() throws CloneNotSupportedException {
        LocalDigest copy = (LocalDigest) super.clone();
        copy.digest = (MessageDigest) digest.clone();
        return copy;
    }

    @Override
    protected int engineGetDigestLength() {
        return digest.getDigestLength();
    }

    @Override
    protected void engineUpdate(byte input) {
        digest.update(input);
    }

    @Override
    protected void engineUpdate(byte[] input, int offset, int length) {
        digest.update(input, offset, length);
    }

    @Override
    protected byte[] engineDigest() {
        return digest.digest();
    }

    @Override
    protected void engineReset() {
        digest.reset();
    }
}

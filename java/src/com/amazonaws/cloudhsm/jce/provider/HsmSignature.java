package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import java.security.AlgorithmParameters;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.InvalidParameterException;
import java.security.Key;
import java.security.MessageDigest;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.SignatureException;
import java.security.SignatureSpi;
import java.security.spec.AlgorithmParameterSpec;
import strongroom.jce.Hash;
import strongroom.jce.HsmException;
import strongroom.jce.Mechanism;
import strongroom.jce.SecretBuffer;
import strongroom.jce.Status;

/** A signature. If the algorithm names a hash, only the digest goes to the HSM. */
abstract class HsmSignature extends SignatureSpi {
    /** No signature is longer than that of ML-DSA-87. */
    private static final int SIGNATURE_BYTES_MAX = 4627;

    private final Token token;
    private final int keyType;
    /** The input of an algorithm without a hash function. */
    private final SecretBuffer unhashed = new SecretBuffer();
    private final Readiness readiness = new Readiness("initSign() or initVerify()");
    private MessageDigest digest;
    private CloudHsmKey key;
    private boolean hasInput;

    /** With a null {@code hash}, the input is signed as it is. */
    HsmSignature(Token token, int keyType, Hash hash) {
        this.token = token;
        this.keyType = keyType;
        this.digest = hash == null ? null : Jdk.digest(hash);
    }

    abstract Mechanism mechanism() throws SignatureException;

    /** Converts a signature from the HSM's format to the JCA's. */
    byte[] encode(byte[] signature) {
        return signature;
    }

    /** Converts a signature from the JCA's format to the HSM's. */
    byte[] decode(byte[] signature, CloudHsmKey publicKey) throws SignatureException {
        return signature;
    }

    /** Checks a key that has the right type and usage. */
    void accept(CloudHsmKey newKey) throws InvalidKeyException {}

    /** Validates and stores the parameters. */
    void configure(AlgorithmParameterSpec spec) throws InvalidAlgorithmParameterException {
        if (spec != null) {
            throw new InvalidAlgorithmParameterException("this algorithm takes no parameters");
        }
    }

    final void setHash(Hash hash) throws InvalidAlgorithmParameterException {
        if (hasInput) {
            throw new InvalidAlgorithmParameterException("set the parameters before update()");
        }
        digest = Jdk.digest(hash);
    }

    @Override
    protected final void engineInitSign(PrivateKey privateKey) throws InvalidKeyException {
        init(privateKey, KeyAttribute.SIGN);
    }

    @Override
    protected final void engineInitVerify(PublicKey publicKey) throws InvalidKeyException {
        init(publicKey, KeyAttribute.VERIFY);
    }

    @Override
    protected final void engineUpdate(byte input) throws SignatureException {
        engineUpdate(new byte[] {input}, 0, 1);
    }

    @Override
    protected final void engineUpdate(byte[] input, int offset, int length)
            throws SignatureException {
        begin();
        if (!hasInput) {
            // Fails if the parameters, which choose the hash, are missing.
            mechanism();
        }
        hasInput = true;
        if (digest == null) {
            unhashed.append(input, offset, length);
        } else {
            digest.update(input, offset, length);
        }
        readiness.grant();
    }

    @Override
    protected final byte[] engineSign() throws SignatureException {
        begin();
        byte[] input = takeInput();
        try {
            byte[] signature = encode(token.hsm().sign(mechanism(), key.handle(), input));
            readiness.grant();
            return signature;
        } catch (HsmException e) {
            throw failure(e);
        }
    }

    @Override
    protected final int engineSign(byte[] out, int offset, int length) throws SignatureException {
        byte[] signature = engineSign();
        if (signature.length > length) {
            readiness.revoke();
            throw new SignatureException("the signature has " + signature.length + " bytes");
        }
        System.arraycopy(signature, 0, out, offset, signature.length);
        return signature.length;
    }

    @Override
    protected final boolean engineVerify(byte[] signature) throws SignatureException {
        begin();
        byte[] input = takeInput();
        // A malformed signature only ends its message.
        readiness.grant();
        if (signature.length > SIGNATURE_BYTES_MAX) {
            return false;
        }
        byte[] decoded = decode(signature, key);
        begin();
        try {
            token.hsm().verify(mechanism(), key.handle(), input, decoded);
            readiness.grant();
            return true;
        } catch (HsmException e) {
            if (e.status() != Status.SIGNATURE_INVALID) {
                throw failure(e);
            }
            readiness.grant();
            return false;
        }
    }

    @Override
    protected final void engineSetParameter(AlgorithmParameterSpec spec)
            throws InvalidAlgorithmParameterException {
        try {
            configure(spec);
        } catch (InvalidAlgorithmParameterException | RuntimeException e) {
            abandon();
            throw e;
        }
    }

    @Override
    protected AlgorithmParameters engineGetParameters() {
        return null;
    }

    @Override
    @Deprecated
    protected final void engineSetParameter(String name, Object value) {
        throw new InvalidParameterException("pass an AlgorithmParameterSpec");
    }

    @Override
    @Deprecated
    protected final Object engineGetParameter(String name) {
        throw new InvalidParameterException("call getParameters()");
    }

    private void init(Key newKey, KeyAttribute usage) throws InvalidKeyException {
        abandon();
        key = token.usable(newKey, keyType, usage);
        accept(key);
        readiness.grant();
    }

    private void abandon() {
        readiness.revoke();
        if (hasInput) {
            takeInput();
        }
    }

    private void begin() throws SignatureException {
        try {
            readiness.consume();
        } catch (IllegalStateException e) {
            throw new SignatureException(e.getMessage(), e);
        }
    }

    private byte[] takeInput() {
        hasInput = false;
        return digest == null ? unhashed.take(unhashed.size()) : digest.digest();
    }

    private SignatureException failure(HsmException cause) {
        if (cause.status() == Status.DATA_LENGTH || cause.status() == Status.DATA_INVALID) {
            readiness.grant();
        }
        if (cause.status() == Status.NOT_LOGGED_IN) {
            throw Failures.unchecked(cause);
        }
        return new SignatureException(cause.getMessage(), cause);
    }
}

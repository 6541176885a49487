package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import java.security.AlgorithmParameters;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.InvalidParameterException;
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

/** A signature. The message is hashed in this process, and only its digest goes to the HSM. */
abstract class HsmSignature extends SignatureSpi {
    /** No signature is longer than the largest RSA modulus. */
    private static final int SIGNATURE_BYTES_MAX = 1024;

    private final Token token;
    private final int keyType;
    /** The input of an algorithm without a hash function. */
    private final SecretBuffer unhashed = new SecretBuffer();
    private MessageDigest digest;
    private CloudHsmKey key;
    private boolean hasInput;
    /** Whether a call lost the message. Repeating it would sign or verify an empty one. */
    private boolean interrupted;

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

    final void setHash(Hash hash) throws InvalidAlgorithmParameterException {
        if (hasInput) {
            throw new InvalidAlgorithmParameterException("set the parameters before update()");
        }
        digest = Jdk.digest(hash);
    }

    @Override
    protected final void engineInitSign(PrivateKey privateKey) throws InvalidKeyException {
        key = token.usable(privateKey, keyType, KeyAttribute.SIGN);
        discardInput();
    }

    @Override
    protected final void engineInitVerify(PublicKey publicKey) throws InvalidKeyException {
        key = token.usable(publicKey, keyType, KeyAttribute.VERIFY);
        discardInput();
    }

    @Override
    protected final void engineUpdate(byte input) throws SignatureException {
        engineUpdate(new byte[] {input}, 0, 1);
    }

    @Override
    protected void engineUpdate(byte[] input, int offset, int length) throws SignatureException {
        hasInput = true;
        if (digest == null) {
            unhashed.append(input, offset, length);
        } else {
            digest.update(input, offset, length);
        }
    }

    @Override
    protected final byte[] engineSign() throws SignatureException {
        byte[] input = takeMessage();
        try {
            return encode(token.hsm().sign(mechanism(), key.handle(), input));
        } catch (HsmException e) {
            throw failure(e);
        }
    }

    @Override
    protected final int engineSign(byte[] out, int offset, int length) throws SignatureException {
        byte[] signature = engineSign();
        if (signature.length > length) {
            interrupted = true;
            throw new SignatureException("the signature has " + signature.length + " bytes");
        }
        System.arraycopy(signature, 0, out, offset, signature.length);
        return signature.length;
    }

    @Override
    protected final boolean engineVerify(byte[] signature) throws SignatureException {
        byte[] input = takeMessage();
        if (signature.length > SIGNATURE_BYTES_MAX) {
            return false;
        }
        try {
            token.hsm().verify(mechanism(), key.handle(), input, decode(signature, key));
            return true;
        } catch (HsmException e) {
            if (e.status() == Status.SIGNATURE_INVALID) {
                return false;
            }
            throw failure(e);
        }
    }

    @Override
    protected void engineSetParameter(AlgorithmParameterSpec spec)
            throws InvalidAlgorithmParameterException {
        if (spec != null) {
            throw new InvalidAlgorithmParameterException("this algorithm takes no parameters");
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

    private void discardInput() {
        interrupted = false;
        if (hasInput) {
            takeInput();
        }
    }

    private byte[] takeMessage() throws SignatureException {
        if (interrupted) {
            throw new SignatureException(
                    "an earlier call failed; call initSign() or initVerify() and start again");
        }
        return takeInput();
    }

    private byte[] takeInput() {
        hasInput = false;
        return digest == null ? unhashed.take(unhashed.size()) : digest.digest();
    }

    private SignatureException failure(HsmException cause) {
        // Nobody repeats a call whose message was at fault.
        interrupted = cause.status() != Status.DATA_LENGTH && cause.status() != Status.DATA_INVALID;
        if (cause.status() == Status.NOT_LOGGED_IN) {
            throw Failures.unchecked(cause);
        }
        return new SignatureException(cause.getMessage(), cause);
    }
}

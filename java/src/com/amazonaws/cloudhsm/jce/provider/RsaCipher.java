package com.amazonaws.cloudhsm.jce.provider;

import java.security.AlgorithmParameters;
import java.security.InvalidAlgorithmParameterException;
import java.security.interfaces.RSAKey;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.MGF1ParameterSpec;
import javax.crypto.Cipher;
import javax.crypto.IllegalBlockSizeException;
import javax.crypto.spec.OAEPParameterSpec;
import javax.crypto.spec.PSource;
import strongroom.jce.Hash;
import strongroom.jce.HsmException;
import strongroom.jce.Mechanism;
import strongroom.jce.Pkcs11;

/** RSA encryption and key wrapping. Unlike in SunJCE, MGF1 uses OAEP's own hash by default. */
final class RsaCipher extends HsmCipher {
    enum Scheme {
        RAW,
        PKCS1,
        OAEP,
        /** AES key wrap under a temporary key, which OAEP encrypts. */
        AES_WRAP
    }

    private final Scheme scheme;
    /** Null without OAEP. */
    private final Hash defaultHash;
    private OAEPParameterSpec parameters;
    private Mechanism mechanism;

    RsaCipher(Token token, Scheme scheme, Hash defaultHash) {
        super(token, Pkcs11.CKK_RSA);
        this.scheme = scheme;
        this.defaultHash = defaultHash;
    }

    @Override
    boolean supports(int mode) {
        boolean wraps = mode == Cipher.WRAP_MODE || mode == Cipher.UNWRAP_MODE;
        return scheme != (wraps ? Scheme.RAW : Scheme.AES_WRAP);
    }

    @Override
    void configure(AlgorithmParameterSpec spec) throws InvalidAlgorithmParameterException {
        if (defaultHash == null && spec == null) {
            mechanism =
                    Mechanism.of(scheme == Scheme.RAW ? Pkcs11.CKM_RSA_X_509 : Pkcs11.CKM_RSA_PKCS);
        } else if (defaultHash == null) {
            throw new InvalidAlgorithmParameterException("this padding takes no parameters");
        } else if (spec == null) {
            String name = defaultHash.standardName;
            PSource noLabel = PSource.PSpecified.DEFAULT;
            configure(new OAEPParameterSpec(name, "MGF1", new MGF1ParameterSpec(name), noLabel));
        } else if (
                spec instanceof OAEPParameterSpec oaep
                && oaep.getPSource() instanceof PSource.PSpecified label) {
            configureOaep(oaep, label.getValue());
        } else {
            throw new InvalidAlgorithmParameterException("pass an OAEPParameterSpec");
        }
    }

    @Override
    Class<OAEPParameterSpec> parameterType() {
        return OAEPParameterSpec.class;
    }

    @Override
    Mechanism mechanism() {
        return mechanism;
    }

    @Override
    int outputBytes(int inputBytes) {
        return modulusBytes() + (scheme == Scheme.AES_WRAP ? inputBytes + AES_BLOCK_BYTES : 0);
    }

    @Override
    byte[] finish(byte[] input) throws HsmException, IllegalBlockSizeException {
        // The library would stream a long input, and the HSM would then blame the key.
        if (input.length > modulusBytes()) {
            throw new IllegalBlockSizeException(
                    "the input's length exceeds the key's " + modulusBytes() + " bytes");
        }
        return transform(input);
    }

    @Override
    protected AlgorithmParameters engineGetParameters() {
        return Jdk.parameters("OAEP", parameters);
    }

    private int modulusBytes() {
        return (((RSAKey) key()).getModulus().bitLength() + Byte.SIZE - 1) / Byte.SIZE;
    }

    private void configureOaep(OAEPParameterSpec oaep, byte[] label)
            throws InvalidAlgorithmParameterException {
        Hash hash = Hashes.named(oaep.getDigestAlgorithm());
        Hash mask = Hashes.ofMask(oaep.getMGFAlgorithm(), oaep.getMGFParameters());
        try {
            mechanism = scheme == Scheme.OAEP ? Mechanism.oaep(hash, mask, label)
                                              : Mechanism.rsaAes(hash, mask, label);
        } catch (HsmException e) {
            throw Failures.ofParameter(e);
        }
        parameters = oaep;
    }
}

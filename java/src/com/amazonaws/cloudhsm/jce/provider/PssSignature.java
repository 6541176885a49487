package com.amazonaws.cloudhsm.jce.provider;

import java.security.AlgorithmParameters;
import java.security.InvalidAlgorithmParameterException;
import java.security.SignatureException;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.MGF1ParameterSpec;
import java.security.spec.PSSParameterSpec;
import strongroom.jce.Hash;
import strongroom.jce.Mechanism;
import strongroom.jce.Pkcs11;

/** RSASSA-PSS. If the algorithm's name has a hash, MGF1 uses it and the salt has its length. */
final class PssSignature extends HsmSignature {
    private static final int SALT_BYTES_MAX = 1024;

    /** Null if the algorithm's name has none. */
    private final Hash namedHash;
    private PSSParameterSpec parameters;
    private Mechanism mechanism;

    PssSignature(Token token, Hash hash) {
        super(token, Pkcs11.CKK_RSA, hash);
        namedHash = hash;
        if (hash != null) {
            MGF1ParameterSpec mask = new MGF1ParameterSpec(hash.standardName);
            int trailer = PSSParameterSpec.TRAILER_FIELD_BC;
            parameters = new PSSParameterSpec(hash.standardName, "MGF1", mask, hash.bytes, trailer);
            mechanism = Mechanism.rsaPss(hash, hash, hash.bytes);
        }
    }

    @Override
    Mechanism mechanism() throws SignatureException {
        if (mechanism == null) {
            throw new SignatureException("call setParameter() with a PSSParameterSpec first");
        }
        return mechanism;
    }

    @Override
    void configure(AlgorithmParameterSpec spec) throws InvalidAlgorithmParameterException {
        if (!(spec instanceof PSSParameterSpec pss)
            || pss.getTrailerField() != PSSParameterSpec.TRAILER_FIELD_BC
            || pss.getSaltLength() > SALT_BYTES_MAX) {
            throw new InvalidAlgorithmParameterException(
                    "pass a PSSParameterSpec with trailer field 1 and a salt that fits the key");
        }
        Hash hash = Hashes.named(pss.getDigestAlgorithm());
        Hash mask = Hashes.ofMask(pss.getMGFAlgorithm(), pss.getMGFParameters());
        if (namedHash != null && hash != namedHash) {
            throw new InvalidAlgorithmParameterException(
                    "the hash must be " + namedHash.standardName);
        }
        setHash(hash);
        parameters = pss;
        mechanism = Mechanism.rsaPss(hash, mask, pss.getSaltLength());
    }

    @Override
    protected AlgorithmParameters engineGetParameters() {
        return Jdk.parameters("RSASSA-PSS", parameters);
    }
}

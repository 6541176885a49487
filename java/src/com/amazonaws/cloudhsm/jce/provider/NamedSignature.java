package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.SignatureException;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.EdDSAParameterSpec;
import java.util.List;
import java.util.Optional;
import strongroom.jce.HsmException;
import strongroom.jce.Mechanism;
import strongroom.jce.Pkcs11;

/** EdDSA and ML-DSA. The message is buffered until it is complete. */
final class NamedSignature extends HsmSignature {
    enum Variant {
        PURE,
        /** HashEdDSA, or ML-DSA over a representative mu that the caller has computed. */
        PREHASHED
    }

    private final List<ParameterSet> sets;
    private final Variant variant;
    private final int number;
    /** Null unless the caller has set them. */
    private EdDSAParameterSpec parameters;
    private ParameterSet keySet;

    NamedSignature(Token token, List<ParameterSet> sets, Variant variant) {
        super(token, Templates.number(sets.get(0).type()), null);
        this.sets = sets;
        this.variant = variant;
        number = sets.get(0).type() == KeyType.EDDSA ? Pkcs11.CKM_EDDSA : Pkcs11.CKM_ML_DSA;
    }

    @Override
    void accept(CloudHsmKey key) throws InvalidKeyException {
        keySet = ((NamedKey) key).parameterSet();
        if (!sets.contains(keySet)) {
            throw Failures.ofKey(ParameterSet.expected(sets));
        }
    }

    @Override
    void configure(AlgorithmParameterSpec spec) throws InvalidAlgorithmParameterException {
        if (spec == null || number != Pkcs11.CKM_EDDSA) {
            super.configure(spec);
        } else if (
                spec instanceof EdDSAParameterSpec given
                && (variant == Variant.PURE || given.isPrehash())) {
            parameters = given;
        } else {
            throw new InvalidAlgorithmParameterException(
                    "pass an EdDSAParameterSpec that agrees with the algorithm's name");
        }
    }

    @Override
    Mechanism mechanism() throws SignatureException {
        Optional<byte[]> given =
                Optional.ofNullable(parameters).flatMap(EdDSAParameterSpec::getContext);
        byte[] context = given.orElse(new byte[0]);
        try {
            if (variant == Variant.PREHASHED || parameters != null && parameters.isPrehash()) {
                return Mechanism.prehashed(number, context);
            }
            // RFC 8032 §5.1 advises against it, and the HSM would compute plain Ed25519.
            if (keySet == ParameterSet.ED25519 && given.isPresent() && context.length == 0) {
                throw new SignatureException("Ed25519ctx needs a context that is not empty");
            }
            return Mechanism.pure(number, context);
        } catch (HsmException e) {
            throw new SignatureException(e.getMessage(), e);
        }
    }
}

package com.amazonaws.cloudhsm.jce.provider;

import java.util.Set;
import strongroom.jce.HsmException;
import strongroom.jce.Mechanism;

/**
 * The input of the SP 800-108 counter KDF. Each block is the CMAC of prefix, counter and suffix.
 */
public final class AesCmacKdfFixedInputData {
    private final int counterBits;
    private final byte[] prefix;
    private final byte[] suffix;

    /** Creates the input. The counter has 8, 16, 24 or 32 bits, and either array may be null. */
    public AesCmacKdfFixedInputData(int counterBits, byte[] prefix, byte[] suffix) {
        if (!Set.of(8, 16, 24, 32).contains(counterBits)) {
            throw new IllegalArgumentException("the counter must have 8, 16, 24 or 32 bits");
        }
        this.counterBits = counterBits;
        this.prefix = prefix == null ? new byte[0] : prefix.clone();
        this.suffix = suffix == null ? new byte[0] : suffix.clone();
    }

    Mechanism mechanism() throws HsmException {
        return Mechanism.cmacKdf(prefix, counterBits, suffix);
    }
}

package com.amazonaws.cloudhsm.jce.provider.attributes;

import java.util.HexFormat;

/** The values of {@link KeyAttribute#EC_PARAMS}: object identifiers in DER. Do not modify them. */
public final class EcParams {
    /** P-224. */
    public static final byte[] EC_CURVE_PRIME224 = HexFormat.of().parseHex("06052b81040021");
    /** P-256. */
    public static final byte[] EC_CURVE_PRIME256 = HexFormat.of().parseHex("06082a8648ce3d030107");
    /** P-384. */
    public static final byte[] EC_CURVE_PRIME384 = HexFormat.of().parseHex("06052b81040022");
    /** P-521. */
    public static final byte[] EC_CURVE_PRIME521 = HexFormat.of().parseHex("06052b81040023");
    /** secp256k1. */
    public static final byte[] EC_CURVE_SECP256 = HexFormat.of().parseHex("06052b8104000a");

    private EcParams() {}
}

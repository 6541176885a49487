package strongroom.jce;

import java.util.Optional;
import java.util.stream.Stream;

/** The hash functions, each with the PKCS#11 mechanisms that include it. */
public enum Hash {
    SHA1("SHA-1", 1, 20, 0x221, 0x06, 0x0e, 0x1042),
    SHA224("SHA-224", 2, 28, 0x256, 0x46, 0x47, 0x1043),
    SHA256("SHA-256", 3, 32, 0x251, 0x40, 0x43, 0x1044),
    SHA384("SHA-384", 4, 48, 0x261, 0x41, 0x44, 0x1045),
    SHA512("SHA-512", 5, 64, 0x271, 0x42, 0x45, 0x1046);

    /** The JCA's name. */
    public final String standardName;
    /** The length of a digest. */
    public final int bytes;

    final int wireNumber;
    final int hmac;
    final int rsaPkcs1;
    final int rsaPss;
    final int ecdsa;

    Hash(String name, int wireNumber, int bytes, int hmac, int rsaPkcs1, int rsaPss, int ecdsa) {
        this.standardName = name;
        this.wireNumber = wireNumber;
        this.bytes = bytes;
        this.hmac = hmac;
        this.rsaPkcs1 = rsaPkcs1;
        this.rsaPss = rsaPss;
        this.ecdsa = ecdsa;
    }

    /** Finds a hash function by its name, with or without the hyphen. */
    public static Optional<Hash> named(String name) {
        String plain = name.replace("-", "");
        return Stream.of(values()).filter(hash -> hash.name().equalsIgnoreCase(plain)).findAny();
    }
}

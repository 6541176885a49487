import com.amazonaws.cloudhsm.jce.jni.MldsaAlgorithm;
import com.amazonaws.cloudhsm.jce.provider.attributes.EcParams;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyPairAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.Provider;
import java.security.PublicKey;
import java.security.Security;
import java.security.Signature;
import java.security.SignatureException;
import java.security.spec.EdDSAParameterSpec;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.KeySpec;
import java.security.spec.PKCS8EncodedKeySpec;
import java.security.spec.X509EncodedKeySpec;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import javax.crypto.Cipher;
import javax.crypto.SecretKey;

/** EdDSA and ML-DSA, compared with the JDK. Only recent releases and updates have ML-DSA. */
final class NamedKeys {
    /** Longer than one command to the HSM. */
    private static final byte[] MESSAGE = Fixtures.random(70_000);

    private NamedKeys() {}

    public static void main(String[] args) throws Exception {
        Provider hsm = Fixtures.provider();
        for (String name : List.of("Ed25519", "Ed448", "ML-DSA-44", "ML-DSA-65", "ML-DSA-87")) {
            lifeCycle(hsm, name);
        }
        edwards(hsm, "Ed25519");
        edwards(hsm, "Ed448");
        mlDsa(hsm);
        mlDsaSeeds(hsm);
        badInput(hsm);
        sharedLabel(hsm);
        firstProvider(hsm);
    }

    private static void sharedLabel(Provider hsm) throws Exception {
        KeyAttributesMap label = Fixtures.attributes(Map.of(KeyAttribute.LABEL, "shared"));
        for (String name : List.of("Ed25519", "EC", "ML-DSA")) {
            KeyPairGenerator generator = KeyPairGenerator.getInstance(name, hsm);
            Map<KeyAttribute, Object> curve = name.equals("EC")
                    ? Map.of(KeyAttribute.EC_PARAMS, EcParams.EC_CURVE_PRIME256)
                    : Map.of();
            generator.initialize(new KeyPairAttributesMap(Fixtures.attributes(curve), label));
            generator.generateKeyPair();
        }
        Key key = Fixtures.store(hsm).getKey("shared", null);
        Check.that(key.getAlgorithm().equals("EC"), "the alias selects the EC key");
        Check.that(key.equals(Fixtures.store(hsm).getKey(label)), "so does the attribute");
        Check.that(Fixtures.store(hsm).getKeys(label).size() == 3, "a search finds all");
    }

    private static void firstProvider(Provider hsm) throws Exception {
        Security.removeProvider(hsm.getName());
        Security.insertProviderAt(hsm, 1);
        for (String name : List.of("EdDSA", "Ed25519", "Ed448", "ML-DSA")) {
            boolean isInJdk = name.startsWith("Ed")
                    || Security.getProvider("SUN").getService("Signature", name) != null;
            KeyPair pair = KeyPairGenerator.getInstance(name).generateKeyPair();
            Check.that(isInJdk == (pair.getPrivate().getEncoded() != null), "a software key");
            KeyFactory factory = KeyFactory.getInstance(name);
            Check.that(isInJdk == (factory.getProvider() != hsm), "a software factory");
            PublicKey copy =
                    factory.generatePublic(new X509EncodedKeySpec(pair.getPublic().getEncoded()));
            Signature signer = Signature.getInstance(name);
            Check.that(isInJdk == (signer.getProvider() != hsm), "a software signature");
            byte[] signed = Fixtures.sign(signer, pair.getPrivate(), MESSAGE);
            Check.that(Fixtures.verifies(signer, copy, MESSAGE, signed), name);

            pair = KeyPairGenerator.getInstance(name, hsm.getName()).generateKeyPair();
            Check.that(pair.getPrivate().getEncoded() == null, "a named provider uses the HSM");
            signed = Fixtures.sign(Signature.getInstance(name), pair.getPrivate(), MESSAGE);
            Check.that(Fixtures.verifies(signer, pair.getPublic(), MESSAGE, signed), name);
        }
    }

    private static void lifeCycle(Provider hsm, String name) throws Exception {
        KeyPair pair = KeyPairGenerator.getInstance(name, hsm).generateKeyPair();
        Signature signer = Signature.getInstance(name);
        byte[] signed = Fixtures.sign(signer, pair.getPrivate(), MESSAGE);
        Check.that(signer.getProvider() == hsm, "the JCA finds the provider");
        Check.that(pair.getPrivate().getEncoded() == null, "the private key stays in the HSM");
        Check.that(
                Fixtures.verifies(Signature.getInstance(name), pair.getPublic(), MESSAGE, signed),
                name);
        KeyFactory factory = KeyFactory.getInstance(name, hsm);
        PublicKey copy = factory.generatePublic(
                factory.getKeySpec(pair.getPublic(), X509EncodedKeySpec.class));
        Check.that(!Fixtures.verifies(signer, copy, new byte[1], signed), "another message");

        System.setProperty("strongroom.clearKeyExtraction", "true");
        if (name.startsWith("ML-DSA")) {
            Check.that(pair.getPrivate().getFormat() == null, "an ML-DSA key never leaves the HSM");
            System.clearProperty("strongroom.clearKeyExtraction");
            return;
        }
        Key imported = factory.generatePrivate(
                factory.getKeySpec(pair.getPrivate(), PKCS8EncodedKeySpec.class));
        System.clearProperty("strongroom.clearKeyExtraction");
        SecretKey aes = Fixtures.aes(hsm, Map.of());
        Cipher cipher = Fixtures.cipher(hsm, "AESWrapPad", Cipher.WRAP_MODE, aes, null);
        byte[] wrapped = cipher.wrap(imported);
        cipher.init(Cipher.UNWRAP_MODE, aes, Fixtures.attributes(Map.of(KeyAttribute.LABEL, name)));
        cipher.unwrap(wrapped, name, Cipher.PRIVATE_KEY);
        signed = Fixtures.sign(
                signer, (PrivateKey) Fixtures.store(hsm).getKey(name, null), new byte[0]);
        Check.that(
                Fixtures.verifies(signer, copy, new byte[0], signed), "the key survives transport");
    }

    /** EdDSA is deterministic, so the signatures must equal the JDK's. */
    private static void edwards(Provider hsm, String name) throws Exception {
        KeyPair pair = KeyPairGenerator.getInstance(name, "SunEC").generateKeyPair();
        KeyFactory factory = KeyFactory.getInstance("EdDSA", hsm);
        PrivateKey key = factory.generatePrivate(
                Fixtures.attributes(Map.of(KeyAttribute.VALUE, pair.getPrivate().getEncoded())));
        PublicKey point = factory.generatePublic(
                Fixtures.attributes(Map.of(KeyAttribute.EC_POINT, pair.getPublic().getEncoded())));
        Check.same(point.getEncoded(), factory.translateKey(pair.getPublic()).getEncoded(), name);
        byte[] context = {1, 2};
        Signature jdk = Signature.getInstance(name, "SunEC");
        Signature own = Signature.getInstance("EdDSA", hsm);
        for (EdDSAParameterSpec spec :
             List.of(new EdDSAParameterSpec(false), new EdDSAParameterSpec(false, context),
                     new EdDSAParameterSpec(true, context), new EdDSAParameterSpec(true))) {
            jdk.setParameter(spec);
            own.setParameter(spec);
            byte[] expected = Fixtures.sign(jdk, pair.getPrivate(), MESSAGE);
            Check.same(expected, Fixtures.sign(own, key, MESSAGE), name);
            Check.that(Fixtures.verifies(own, point, MESSAGE, expected), name);
        }
        Signature prehashed = Signature.getInstance("Ed25519ph", hsm);
        if (name.equals("Ed25519")) {
            Check.same(
                    Fixtures.sign(own, key, MESSAGE), Fixtures.sign(prehashed, key, MESSAGE),
                    "Ed25519ph");
            own.setParameter(new EdDSAParameterSpec(false, new byte[0]));
            Check.fails(
                    SignatureException.class, "not empty", () -> Fixtures.sign(own, key, MESSAGE));
        } else {
            Check.fails(InvalidKeyException.class, "Ed25519", () -> prehashed.initSign(key));
        }
    }

    private static void mlDsa(Provider hsm) throws Exception {
        KeyAttributesMap both = Fixtures.attributes(
                Map.of(KeyAttribute.KEY_TYPE, KeyType.MLDSA, KeyAttribute.MLDSA_ALGORITHM,
                       MldsaAlgorithm.MlDsa44));
        KeyPairAttributesMap attributes = new KeyPairAttributesMap(both, both);
        attributes.putPublic(KeyAttribute.ENCRYPT, false);
        attributes.putPrivate(KeyAttribute.UNWRAP, false);
        KeyPairGenerator generator = KeyPairGenerator.getInstance("ML-DSA", hsm);
        generator.initialize(attributes);
        KeyPair pair = generator.generateKeyPair();
        Signature external = Signature.getInstance("ML-DSA-EXTERNAL-MU", hsm);
        byte[] mu = Fixtures.random(64);
        byte[] signed = Fixtures.sign(external, pair.getPrivate(), mu);
        Check.that(Fixtures.verifies(external, pair.getPublic(), mu, signed), "external mu");
        Check.that(
                !Fixtures.verifies(external, pair.getPublic(), new byte[64], signed), "another mu");
        Signature pure = Signature.getInstance("ML-DSA-44", hsm);
        Check.that(!Fixtures.verifies(pure, pair.getPublic(), mu, signed), "mu is not the message");
        Check.fails(
                SignatureException.class, "length",
                () -> Fixtures.sign(external, pair.getPrivate(), new byte[63]));
        attributes.putPrivate(KeyAttribute.MLDSA_ALGORITHM, MldsaAlgorithm.MlDsa87);
        Check.fails(
                InvalidAlgorithmParameterException.class, "one of",
                () -> generator.initialize(attributes));
        Check.fails(IllegalStateException.class, "initialize()", generator::generateKeyPair);
    }

    /** The three forms of RFC 9881. A key's hash code follows from its public key. */
    private static void mlDsaSeeds(Provider hsm) throws Exception {
        KeyFactory factory = KeyFactory.getInstance("ML-DSA-44", hsm);
        byte[] seed = Fixtures.random(32);
        Key raw = factory.generatePrivate(Fixtures.attributes(Map.of(KeyAttribute.VALUE, seed)));
        HexFormat hex = HexFormat.of();
        String header = "020100300b0609608648016503040311";
        String expanded = "04820a00" + hex.formatHex(new byte[2560]);
        String alone = "3034%s04228020%s".formatted(header, hex.formatHex(seed));
        String both = "30820a3e%s04820a2a30820a260420%s%s".formatted(
                header, hex.formatHex(seed), expanded);
        for (String form : List.of(alone, both)) {
            Key key = factory.generatePrivate(new PKCS8EncodedKeySpec(hex.parseHex(form)));
            Check.that(key.hashCode() == raw.hashCode(), "the seed determines the key");
        }
        KeySpec seedless =
                new PKCS8EncodedKeySpec(hex.parseHex("30820a18" + header + "04820a04" + expanded));
        Check.fails(
                InvalidKeySpecException.class, "lacks its seed",
                () -> factory.generatePrivate(seedless));
    }

    private static void badInput(Provider hsm) throws Exception {
        KeyPair pair = KeyPairGenerator.getInstance("Ed25519", "SunEC").generateKeyPair();
        KeyFactory factory = KeyFactory.getInstance("EdDSA", hsm);
        byte[] secret = pair.getPrivate().getEncoded();
        for (int length = 0; length < secret.length; length++) {
            KeySpec truncated = new PKCS8EncodedKeySpec(Arrays.copyOf(secret, length));
            Check.fails(
                    InvalidKeySpecException.class, "malformed",
                    () -> factory.generatePrivate(truncated));
        }
        byte[] point = pair.getPublic().getEncoded();
        for (int bit = 0; bit < Byte.SIZE * (point.length - 32); bit++) {
            byte[] altered = point.clone();
            altered[bit / Byte.SIZE] ^= (byte) (1 << bit % Byte.SIZE);
            Check.fails(
                    InvalidKeySpecException.class, "",
                    () -> factory.generatePublic(new X509EncodedKeySpec(altered)));
        }
        KeyFactory other = KeyFactory.getInstance("ML-DSA", hsm);
        Check.fails(
                InvalidKeyException.class, "one of", () -> other.translateKey(pair.getPublic()));
        KeySpec seed = Fixtures.attributes(Map.of(KeyAttribute.VALUE, new byte[32]));
        Check.fails(
                InvalidKeySpecException.class, "MLDSA_ALGORITHM",
                () -> other.generatePrivate(seed));
    }
}

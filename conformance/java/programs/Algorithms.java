import com.amazonaws.cloudhsm.jce.provider.AesCmacKdfFixedInputData;
import com.amazonaws.cloudhsm.jce.provider.AesCmacKdfParameterSpec;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.spec.EcdhWithX963KdfParamSpec;
import java.math.BigInteger;
import java.security.Key;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.MessageDigest;
import java.security.PrivateKey;
import java.security.Provider;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.Security;
import java.security.Signature;
import java.security.interfaces.RSAKey;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.KeySpec;
import java.security.spec.MGF1ParameterSpec;
import java.security.spec.PKCS8EncodedKeySpec;
import java.security.spec.PSSParameterSpec;
import java.security.spec.X509EncodedKeySpec;
import java.util.Arrays;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javax.crypto.Cipher;
import javax.crypto.KeyAgreement;
import javax.crypto.Mac;
import javax.crypto.SecretKey;
import javax.crypto.SecretKeyFactory;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.IvParameterSpec;
import javax.crypto.spec.OAEPParameterSpec;
import javax.crypto.spec.PSource;
import javax.crypto.spec.SecretKeySpec;

/** Compares every algorithm of the provider with the JDK's own, or with a published vector. */
final class Algorithms {
    private static final List<String> HASHES =
            List.of("SHA-1", "SHA-224", "SHA-256", "SHA-384", "SHA-512");
    private static final Provider JCE = Security.getProvider("SunJCE");
    private static final HexFormat HEX = HexFormat.of();

    private final Provider hsm = Fixtures.provider();
    private final SecretKey aes = new SecretKeySpec(Fixtures.random(32), "AES");
    private final SecretKey hsmAes = imported(aes);
    private final KeyPair rsa = KeyPairGenerator.getInstance("RSA").generateKeyPair();
    private final KeyPair hsmRsa = imported(rsa);

    private Algorithms() throws Exception {}

    public static void main(String[] args) throws Exception {
        Algorithms algorithms = new Algorithms();
        algorithms.blockCiphers();
        algorithms.gcm();
        algorithms.aesWrap();
        algorithms.rsaWithoutHash();
        algorithms.cmacAndItsKdf();
        for (String hash : HASHES) {
            algorithms.digestAndHmac(hash);
            algorithms.rsaWithHash(hash);
        }
        for (int bits : new int[] {256, 384, 521}) {
            algorithms.curve(bits);
        }
        algorithms.generatedKeys();
    }

    private void blockCiphers() throws Exception {
        byte[] iv = new byte[16];
        // The counter wraps around in mid-message.
        Arrays.fill(iv, (byte) 0xff);
        iv[15] = (byte) 0xf0;
        for (String kind : List.of("ECB/No", "ECB/PKCS5", "CBC/No", "CBC/PKCS5", "CTR/No")) {
            String name = "AES/" + kind + "Padding";
            IvParameterSpec spec = kind.startsWith("ECB") ? null : new IvParameterSpec(iv);
            boolean needsBlocks = kind.endsWith("No") && !kind.startsWith("CTR");
            for (int length :
                 needsBlocks ? new int[] {0, 16, 160_000} : new int[] {0, 15, 16, 160_001}) {
                byte[] plain = Fixtures.random(length);
                byte[] expected =
                        Fixtures.cipher(JCE, name, Cipher.ENCRYPT_MODE, aes, spec).doFinal(plain);
                inParts(Fixtures.cipher(hsm, name, Cipher.ENCRYPT_MODE, hsmAes, spec), plain,
                        expected);
                inParts(Fixtures.cipher(hsm, name, Cipher.DECRYPT_MODE, hsmAes, spec), expected,
                        plain);
            }
        }
    }

    /** Checks a message at once, and then in uneven parts with the same cipher. */
    private static void inParts(Cipher cipher, byte[] input, byte[] expected) throws Exception {
        Check.same(expected, cipher.doFinal(input), cipher.getAlgorithm());
        byte[] output = new byte[expected.length];
        int written = 0;
        for (int at = 0, step = 1; at < input.length; at += step, step *= 3) {
            written += cipher.update(input, at, Math.min(step, input.length - at), output, written);
        }
        cipher.doFinal(output, written);
        Check.same(expected, output, cipher.getAlgorithm() + " in parts");
    }

    private void gcm() throws Exception {
        GCMParameterSpec constant = new GCMParameterSpec(128, new byte[12]);
        Cipher ours = Fixtures.cipher(hsm, Fixtures.GCM, Cipher.ENCRYPT_MODE, hsmAes, constant);
        Set<String> ivs = new HashSet<>(Set.of(HEX.formatHex(constant.getIV())));
        for (int length : new int[] {0, 1, 200_000}) {
            byte[] plain = Fixtures.random(length);
            ours.updateAAD(constant.getIV());
            byte[] ciphertext = ours.doFinal(plain);
            Check.that(ivs.add(HEX.formatHex(ours.getIV())), "each message has a new IV");
            GCMParameterSpec spec = new GCMParameterSpec(128, ours.getIV());
            for (Cipher cipher :
                 List.of(Fixtures.cipher(JCE, Fixtures.GCM, Cipher.DECRYPT_MODE, aes, spec),
                         Fixtures.cipher(hsm, Fixtures.GCM, Cipher.DECRYPT_MODE, hsmAes, spec))) {
                cipher.updateAAD(constant.getIV());
                Check.same(plain, cipher.doFinal(ciphertext), "AES-GCM");
            }
        }
        ours.init(Cipher.WRAP_MODE, hsmAes);
        byte[] wrapped = ours.wrap(hsmAes);
        GCMParameterSpec spec = new GCMParameterSpec(128, ours.getIV());
        Cipher theirs = Fixtures.cipher(JCE, Fixtures.GCM, Cipher.DECRYPT_MODE, aes, spec);
        Check.same(aes.getEncoded(), theirs.doFinal(wrapped), "AES-GCM wrapping");
        unwrapsAes(Fixtures.GCM, hsmAes, spec, wrapped);
    }

    private void aesWrap() throws Exception {
        aesWrap("NoPadding", "KW", aes.getEncoded());
        aesWrap("ZeroPadding", "KWP", aes.getEncoded());
        // JDK 17's own PKCS5Padding pads to 16 bytes instead of 8.
        byte[] padded = Arrays.copyOf(aes.getEncoded(), 40);
        Arrays.fill(padded, 32, 40, (byte) 8);
        aesWrap("PKCS5Padding", "KW", padded);
        String cbc = "AES/CBC/NoPadding";
        IvParameterSpec iv = new IvParameterSpec(Fixtures.random(16));
        unwrapsAes(cbc, hsmAes, iv, Fixtures.cipher(JCE, cbc, Cipher.WRAP_MODE, aes, iv).wrap(aes));
        byte[] wrapped = Fixtures.cipher(JCE, "AES/KWP/NoPadding", Cipher.WRAP_MODE, aes, null)
                                 .wrap(rsa.getPrivate());
        Cipher cipher =
                Fixtures.cipher(hsm, "AESWrap/ECB/ZeroPadding", Cipher.UNWRAP_MODE, hsmAes, null);
        PrivateKey unwrapped = (PrivateKey) cipher.unwrap(wrapped, "RSA", Cipher.PRIVATE_KEY);
        signatures("SHA256withRSA", rsa, new KeyPair(hsmRsa.getPublic(), unwrapped));
    }

    private void aesWrap(String padding, String jdkMode, byte[] plain) throws Exception {
        String name = "AESWrap/ECB/" + padding;
        byte[] wrapped = Fixtures.cipher(hsm, name, Cipher.WRAP_MODE, hsmAes, null).wrap(hsmAes);
        Cipher theirs = Fixtures.cipher(
                JCE, "AES/" + jdkMode + "/NoPadding", Cipher.ENCRYPT_MODE, aes, null);
        Check.same(theirs.doFinal(plain), wrapped, name);
        unwrapsAes(name, hsmAes, null, wrapped);
    }

    private void unwrapsAes(String name, Key key, AlgorithmParameterSpec spec, byte[] wrapped)
            throws Exception {
        Cipher cipher = Fixtures.cipher(hsm, name, Cipher.UNWRAP_MODE, key, spec);
        isAesKey(aes.getEncoded(), cipher.unwrap(wrapped, "AES", Cipher.SECRET_KEY), name);
    }

    private void isAesKey(byte[] expected, Key key, String what) throws Exception {
        String ecb = "AES/ECB/NoPadding";
        Cipher theirs = Fixtures.cipher(
                JCE, ecb, Cipher.ENCRYPT_MODE, new SecretKeySpec(expected, "AES"), null);
        Cipher ours = Fixtures.cipher(hsm, ecb, Cipher.ENCRYPT_MODE, key, null);
        Check.same(theirs.doFinal(new byte[16]), ours.doFinal(new byte[16]), what);
    }

    private void rsaWithoutHash() throws Exception {
        byte[] block = Fixtures.random(((RSAKey) rsa.getPublic()).getModulus().bitLength() / 8);
        block[0] = 1;
        rsaCiphers("RSA/ECB/NoPadding", null, block);
        rsaCiphers("RSA/ECB/PKCS1Padding", null, aes.getEncoded());
        rsaCiphers("RSA/ECB/OAEPPadding", null, aes.getEncoded());
        signatures("NONEwithRSA", rsa, hsmRsa);
    }

    private void rsaCiphers(String name, OAEPParameterSpec jdkSpec, byte[] plain) throws Exception {
        byte[] ours = Fixtures.cipher(hsm, name, Cipher.ENCRYPT_MODE, hsmRsa.getPublic(), null)
                              .doFinal(plain);
        Check.same(
                plain,
                Fixtures.cipher(JCE, name, Cipher.DECRYPT_MODE, rsa.getPrivate(), jdkSpec)
                        .doFinal(ours),
                name);
        byte[] theirs = Fixtures.cipher(JCE, name, Cipher.ENCRYPT_MODE, rsa.getPublic(), jdkSpec)
                                .doFinal(plain);
        Check.same(
                plain,
                Fixtures.cipher(hsm, name, Cipher.DECRYPT_MODE, hsmRsa.getPrivate(), null)
                        .doFinal(theirs),
                name);
        if (Arrays.equals(plain, aes.getEncoded())) {
            unwrapsAes(name, hsmRsa.getPrivate(), null, theirs);
        }
    }

    private void rsaWithHash(String hash) throws Exception {
        MGF1ParameterSpec mask = new MGF1ParameterSpec(hash);
        String padding = "/ECB/OAEPWith" + hash + "AndMGF1Padding";
        OAEPParameterSpec oaep =
                new OAEPParameterSpec(hash, "MGF1", mask, PSource.PSpecified.DEFAULT);
        rsaCiphers("RSA" + padding, oaep, aes.getEncoded());

        OAEPParameterSpec labelled = new OAEPParameterSpec(
                hash, "MGF1", MGF1ParameterSpec.SHA1, new PSource.PSpecified(new byte[3]));
        Cipher outer = Fixtures.cipher(
                JCE, "RSA" + padding, Cipher.DECRYPT_MODE, rsa.getPrivate(), labelled);
        byte[] wrapped = Fixtures.cipher(hsm, "RSAAESWrap" + padding, Cipher.WRAP_MODE,
                                         hsmRsa.getPublic(), labelled)
                                 .wrap(hsmAes);
        int split = wrapped.length - 40;
        Key temporary = new SecretKeySpec(outer.doFinal(wrapped, 0, split), "AES");
        Cipher inner =
                Fixtures.cipher(JCE, "AES/KWP/NoPadding", Cipher.DECRYPT_MODE, temporary, null);
        Check.same(aes.getEncoded(), inner.doFinal(wrapped, split, 40), "RSAAESWrap" + padding);
        unwrapsAes("RSAAESWrap" + padding, hsmRsa.getPrivate(), labelled, wrapped);

        String name = hash.replace("-", "") + "withRSA";
        signatures(name, rsa, hsmRsa);
        Signature theirs = Signature.getInstance("RSASSA-PSS", "SunRsaSign");
        theirs.setParameter(new PSSParameterSpec(
                hash, "MGF1", mask, MessageDigest.getInstance(hash).getDigestLength(), 1));
        signatures(theirs, Signature.getInstance(name + "/PSS", hsm), rsa, hsmRsa);
        signatures(theirs, Signature.getInstance(name + "andMGF1", hsm), rsa, hsmRsa);
        Signature ours = Signature.getInstance("RSASSA-PSS", hsm);
        for (Signature signature : List.of(ours, theirs)) {
            signature.setParameter(
                    new PSSParameterSpec(hash, "MGF1", MGF1ParameterSpec.SHA1, 7, 1));
        }
        signatures(theirs, ours, rsa, hsmRsa);
    }

    private void signatures(String name, KeyPair pair, KeyPair hsmPair) throws Exception {
        signatures(Signature.getInstance(name), Signature.getInstance(name, hsm), pair, hsmPair);
    }

    private static void signatures(Signature theirs, Signature ours, KeyPair pair, KeyPair hsmPair)
            throws Exception {
        byte[] message = Fixtures.random(32);
        String name = ours.getAlgorithm();
        byte[] signed = Fixtures.sign(ours, hsmPair.getPrivate(), message);
        Check.that(Fixtures.verifies(theirs, pair.getPublic(), message, signed), name);
        signed = Fixtures.sign(theirs, pair.getPrivate(), message);
        Check.that(Fixtures.verifies(ours, hsmPair.getPublic(), message, signed), name);
        Check.that(!Fixtures.verifies(ours, hsmPair.getPublic(), new byte[32], signed), name);
    }

    private void digestAndHmac(String hash) throws Exception {
        byte[] message = Fixtures.random(100_000);
        Check.same(
                MessageDigest.getInstance(hash).digest(message),
                MessageDigest.getInstance(hash, hsm).digest(message), hash);
        String name = "Hmac" + hash.replace("-", "");
        SecretKey key = new SecretKeySpec(Fixtures.random(40), name);
        Check.same(mac(JCE, name, key, message), mac(hsm, name, imported(key), message), name);
        SecretKey aes = new SecretKeySpec(Fixtures.random(32), "AES");
        Check.same(mac(JCE, name, aes, message), mac(hsm, name, imported(aes), message), name);
    }

    private void cmacAndItsKdf() throws Exception {
        // RFC 4493 section 4, example 1.
        Map<KeyAttribute, Object> values =
                Map.of(KeyAttribute.VALUE, HEX.parseHex("2b7e151628aed2a6abf7158809cf4f3c"),
                       KeyAttribute.DERIVE, true);
        SecretKeyFactory factory = SecretKeyFactory.getInstance("AES", hsm);
        SecretKey key = factory.generateSecret(Fixtures.attributes(values));
        Check.same(
                HEX.parseHex("bb1d6929e95937287fa37d129b756746"),
                mac(hsm, "AESCMAC", key, new byte[0]), "AES-CMAC");

        KeyAttributesMap size = Fixtures.attributes(Map.of(KeyAttribute.SIZE, 128));
        AesCmacKdfFixedInputData input = new AesCmacKdfFixedInputData(16, null, new byte[] {7});
        SecretKey derived = factory.generateSecret(new AesCmacKdfParameterSpec(size, input, key));
        isAesKey(mac(hsm, "AESCMAC", key, new byte[] {0, 1, 7}), derived, "SP 800-108");
    }

    private static byte[] mac(Provider provider, String name, Key key, byte[] message)
            throws Exception {
        Mac mac = Mac.getInstance(name, provider);
        mac.init(key);
        return mac.doFinal(message);
    }

    private void curve(int bits) throws Exception {
        KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
        generator.initialize(bits);
        KeyPair pair = generator.generateKeyPair();
        KeyPair hsmPair = imported(pair);
        signatures("NONEwithECDSA", pair, hsmPair);

        PublicKey peer = generator.generateKeyPair().getPublic();
        byte[] secret = agreed(KeyAgreement.getInstance("ECDH"), pair, null, peer).generateSecret();
        Check.same(
                secret,
                agreed(KeyAgreement.getInstance("ECDH", hsm), hsmPair, null, peer).generateSecret(),
                "ECDH");
        for (String hash : HASHES) {
            signatures(hash.replace("-", "") + "withECDSA", pair, hsmPair);
            // ANSI X9.63: the first block is the hash of the secret, the counter 1 and the shared
            // info.
            MessageDigest digest = MessageDigest.getInstance(hash);
            digest.update(secret);
            byte[] expected = Arrays.copyOf(digest.digest(new byte[] {0, 0, 0, 1, 7}), 16);
            String name = "ECDHwithX963" + hash.replace("-", "") + "KDF";
            AlgorithmParameterSpec spec = new EcdhWithX963KdfParamSpec(
                    new byte[] {7}, Fixtures.attributes(Map.of(KeyAttribute.SIZE, 128)));
            isAesKey(
                    expected,
                    agreed(KeyAgreement.getInstance(name, hsm), hsmPair, spec, peer)
                            .generateSecret("AES"),
                    name);
        }
    }

    private static KeyAgreement agreed(
            KeyAgreement agreement, KeyPair pair, AlgorithmParameterSpec spec, PublicKey peer)
            throws Exception {
        agreement.init(pair.getPrivate(), spec);
        agreement.doPhase(peer, true);
        return agreement;
    }

    private void generatedKeys() throws Exception {
        SecretKey key = Fixtures.aes(hsm, Map.of());
        Check.that(
                key.getEncoded() == null && hsmRsa.getPrivate().getEncoded() == null,
                "keys are opaque");
        System.setProperty("strongroom.clearKeyExtraction", "true");
        isAesKey(key.getEncoded(), key, "extraction");
        Check.that(
                Fixtures.aes(hsm, Map.of(KeyAttribute.EXTRACTABLE, false)).getEncoded() == null,
                "an unextractable key stays opaque");
        for (String algorithm : List.of("RSA", "EC")) {
            KeyPair pair = KeyPairGenerator.getInstance(algorithm, hsm).generateKeyPair();
            KeySpec spec = KeyFactory.getInstance(algorithm, hsm)
                                   .getKeySpec(pair.getPrivate(), PKCS8EncodedKeySpec.class);
            PrivateKey copy = KeyFactory.getInstance(algorithm).generatePrivate(spec);
            signatures(
                    algorithm.equals("EC") ? "SHA256withECDSA" : "SHA256withRSA",
                    new KeyPair(pair.getPublic(), copy), pair);
        }
        byte[] random = SecureRandom.getInstance("AES-CTR-DRBG", hsm).generateSeed(40_000);
        Check.that(
                new BigInteger(1, random, 39_984, 16).signum() != 0, "random bytes fill the array");
    }

    private SecretKey imported(SecretKey key) throws Exception {
        return SecretKeyFactory.getInstance(key.getAlgorithm(), hsm).translateKey(key);
    }

    private KeyPair imported(KeyPair pair) throws Exception {
        KeyFactory factory = KeyFactory.getInstance(pair.getPublic().getAlgorithm(), hsm);
        PublicKey publicKey =
                factory.generatePublic(new X509EncodedKeySpec(pair.getPublic().getEncoded()));
        Check.same(
                pair.getPublic().getEncoded(), publicKey.getEncoded(), "the public key's encoding");
        return new KeyPair(
                publicKey,
                factory.generatePrivate(new PKCS8EncodedKeySpec(pair.getPrivate().getEncoded())));
    }
}

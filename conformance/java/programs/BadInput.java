import com.amazonaws.cloudhsm.jce.jni.exception.AddAttributeException;
import com.amazonaws.cloudhsm.jce.jni.exception.AuthenticationException;
import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import java.math.BigInteger;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.InvalidParameterException;
import java.security.Key;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.KeyStoreException;
import java.security.NoSuchAlgorithmException;
import java.security.Signature;
import java.security.SignatureException;
import java.security.interfaces.ECKey;
import java.security.spec.ECPoint;
import java.security.spec.ECPublicKeySpec;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import javax.crypto.AEADBadTagException;
import javax.crypto.BadPaddingException;
import javax.crypto.Cipher;
import javax.crypto.IllegalBlockSizeException;
import javax.crypto.KeyAgreement;
import javax.crypto.KeyGenerator;
import javax.crypto.SecretKey;
import javax.crypto.ShortBufferException;
import javax.crypto.spec.SecretKeySpec;

/** Bad input yields the exception that the JCA or AWS documents. */
final class BadInput {
    private final CloudHsmProvider hsm = Fixtures.provider();
    private final SecretKey key = Fixtures.aes(hsm, Map.of());

    private BadInput() throws Exception {}

    public static void main(String[] args) throws Exception {
        BadInput input = new BadInput();
        input.ciphertexts();
        input.longRsaInput();
        input.signatures();
        input.parameters();
        input.agreements();
        input.keys();
    }

    private void ciphertexts() throws Exception {
        Cipher gcm = Fixtures.cipher(hsm, Fixtures.GCM, Cipher.ENCRYPT_MODE, key, null);
        byte[] good = gcm.doFinal(new byte[5]);
        gcm.init(Cipher.DECRYPT_MODE, key, gcm.getParameters());
        for (int length : new int[] {0, 15, 21, 100_000}) {
            Check.fails(AEADBadTagException.class, "", () -> gcm.doFinal(new byte[length]));
        }
        Check.fails(
                ShortBufferException.class, "5 bytes",
                () -> gcm.doFinal(good, 0, good.length, new byte[4]));
        Check.same(new byte[5], gcm.doFinal(good), "a cipher is usable after a failure");

        Cipher plain = Fixtures.cipher(hsm, "AES/ECB/NoPadding", Cipher.ENCRYPT_MODE, key, null);
        Cipher padded =
                Fixtures.cipher(hsm, "AES/ECB/PKCS5Padding", Cipher.DECRYPT_MODE, key, null);
        Check.fails(IllegalBlockSizeException.class, "blocks", () -> plain.doFinal(new byte[17]));
        for (byte last : new byte[] {0, 2, 17, -1}) {
            byte[] block = new byte[16];
            block[15] = last;
            Check.fails(
                    BadPaddingException.class, "altered",
                    () -> padded.doFinal(plain.doFinal(block)));
        }
        Cipher wrap = Fixtures.cipher(hsm, "AESWrap/ECB/NoPadding", Cipher.UNWRAP_MODE, key, null);
        for (int length : new int[] {1, 40, 65_535, 100_000}) {
            Check.fails(
                    InvalidKeyException.class, "",
                    () -> wrap.unwrap(new byte[length], "AES", Cipher.SECRET_KEY));
        }
        KeyPair rsa = KeyPairGenerator.getInstance("RSA", hsm).generateKeyPair();
        Cipher oaep = Fixtures.cipher(
                hsm, "RSA/ECB/OAEPPadding", Cipher.ENCRYPT_MODE, rsa.getPublic(), null);
        Check.fails(IllegalBlockSizeException.class, "length", () -> oaep.doFinal(new byte[256]));
        oaep.init(Cipher.DECRYPT_MODE, rsa.getPrivate());
        Check.fails(BadPaddingException.class, "altered", () -> oaep.doFinal(new byte[256]));
    }

    /** The library treats input that exceeds one command, 60,000 bytes, differently. */
    private void longRsaInput() throws Exception {
        KeyPair pair = KeyPairGenerator.getInstance("RSA", hsm).generateKeyPair();
        Signature raw = Signature.getInstance("NONEwithRSA", hsm);
        for (int length : new int[] {257, 60_001, 3 << 20}) {
            byte[] input = new byte[length];
            for (String padding : List.of("NoPadding", "PKCS1Padding", "OAEPPadding")) {
                Cipher rsa = Cipher.getInstance("RSA/ECB/" + padding, hsm);
                rsa.init(Cipher.ENCRYPT_MODE, pair.getPublic());
                Check.fails(IllegalBlockSizeException.class, "length", () -> rsa.doFinal(input));
                byte[] good = rsa.doFinal(new byte[] {42});
                rsa.init(Cipher.DECRYPT_MODE, pair.getPrivate());
                Check.fails(IllegalBlockSizeException.class, "length", () -> rsa.doFinal(input));
                Check.that(new BigInteger(1, rsa.doFinal(good)).intValue() == 42, "still usable");
            }
            Check.fails(
                    SignatureException.class, "length",
                    () -> Fixtures.sign(raw, pair.getPrivate(), input));
        }
    }

    private void signatures() throws Exception {
        KeyPair pair = KeyPairGenerator.getInstance("EC", hsm).generateKeyPair();
        Signature ecdsa = Signature.getInstance("SHA256withECDSA", hsm);
        byte[] good = Fixtures.sign(ecdsa, pair.getPrivate(), new byte[1]);
        for (int length = 0; length <= good.length + 2; length++) {
            byte[] resized = Arrays.copyOf(good, length);
            if (length != good.length) {
                Check.fails(
                        SignatureException.class, "DER",
                        () -> Fixtures.verifies(ecdsa, pair.getPublic(), new byte[1], resized));
            }
        }
    }

    private void parameters() throws Exception {
        Check.fails(
                AddAttributeException.class, "Integer",
                () -> new KeyAttributesMap().put(KeyAttribute.SIZE, "256"));
        Check.fails(
                InvalidParameterException.class, "256",
                () -> KeyGenerator.getInstance("AES", hsm).init(64));
        Check.fails(
                InvalidParameterException.class, "2048",
                () -> KeyPairGenerator.getInstance("RSA", hsm).initialize(1024));
        Check.fails(
                InvalidAlgorithmParameterException.class, "must be AES",
                () -> Fixtures.aes(hsm, Map.of(KeyAttribute.KEY_TYPE, KeyType.RSA)));
        Check.fails(
                InvalidAlgorithmParameterException.class, "GCMParameterSpec",
                () -> Fixtures.cipher(hsm, Fixtures.GCM, Cipher.DECRYPT_MODE, key, null));
        Check.fails(
                NoSuchAlgorithmException.class, "DESede",
                () -> KeyGenerator.getInstance("DESede", hsm));
    }

    private void agreements() throws Exception {
        KeyPair pair = KeyPairGenerator.getInstance("EC", hsm).generateKeyPair();
        ECPublicKeySpec offCurve = new ECPublicKeySpec(
                new ECPoint(BigInteger.ONE, BigInteger.TWO),
                ((ECKey) pair.getPublic()).getParams());
        Key peer = KeyFactory.getInstance("EC", "SunEC").generatePublic(offCurve);
        KeyAgreement ecdh = KeyAgreement.getInstance("ECDH", hsm);
        ecdh.init(pair.getPrivate());
        Check.fails(InvalidKeyException.class, "not on the curve", () -> ecdh.doPhase(peer, true));
    }

    private void keys() throws Exception {
        Key permanent = Fixtures.aes(hsm, Map.of(KeyAttribute.DESTROYABLE, false));
        Check.fails(
                KeyStoreException.class, "TOKEN",
                () -> Fixtures.store(hsm).setKeyEntry("permanent", permanent, null, null));
        unusable(new SecretKeySpec(new byte[16], "AES"), InvalidKeyException.class, "translateKey");
        unusable(
                Fixtures.aes(hsm, Map.of(KeyAttribute.ENCRYPT, false)), InvalidKeyException.class,
                "ENCRYPT");
        SecretKey locked = Fixtures.aes(
                hsm, Map.of(KeyAttribute.EXTRACTABLE, false, KeyAttribute.LABEL, "locked"));
        Cipher wrap = Fixtures.cipher(hsm, "AESWrap/ECB/NoPadding", Cipher.WRAP_MODE, key, null);
        Check.fails(InvalidKeyException.class, "not extractable", () -> wrap.wrap(locked));

        Key twin = Fixtures.store(hsm).getKey("locked", null);
        locked.destroy();
        unusable(locked, InvalidKeyException.class, "destroyed");
        unusable(twin, InternalException.class, "destroyed");

        SecretKey stored = Fixtures.aes(hsm, Map.of(KeyAttribute.TOKEN, true));
        hsm.logout();
        unusable(stored, AuthenticationException.class, "login()");
        Check.fails(AuthenticationException.class, "HSM_USER", () -> Fixtures.aes(hsm, Map.of()));
        Check.fails(
                AuthenticationException.class, "HSM_USER",
                () -> Fixtures.store(hsm).getKey("locked", null));
        hsm.login(null, Fixtures.pin("user:1234"));
        unusable(key, InternalException.class, "session key");
    }

    private void unusable(Key bad, Class<? extends Exception> type, String text) {
        Check.fails(type, text, () -> Fixtures.roundTrip(hsm, bad, new byte[1]));
    }
}

import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import java.io.ByteArrayInputStream;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.KeyStore;
import java.security.Signature;
import java.security.SignatureException;
import java.security.spec.PSSParameterSpec;
import java.util.List;
import java.util.Map;
import javax.crypto.Cipher;
import javax.crypto.KeyAgreement;
import javax.crypto.KeyGenerator;
import javax.crypto.Mac;
import javax.crypto.SecretKey;
import javax.crypto.SecretKeyFactory;
import javax.crypto.spec.IvParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/** After a failure, an engine refuses to work until it is initialized again, or is unchanged. */
final class Recovery {
    private static final byte[] BLOCK = new byte[16];

    private enum After {
        REFUSES,
        WORKS
    }

    private record Row(
            String name, Check.Action init, Check.Action fail, Check.Action use, After after) {}

    private final CloudHsmProvider hsm = Fixtures.provider();
    private final SecretKey key = Fixtures.aes(hsm, Map.of(KeyAttribute.TOKEN, true));
    private final SecretKey foreign = new SecretKeySpec(BLOCK, "AES");
    private final IvParameterSpec iv = new IvParameterSpec(BLOCK);
    /** A session key pair, which each logout replaces. */
    private KeyPair pair = KeyPairGenerator.getInstance("EC", hsm).generateKeyPair();

    private Recovery() throws Exception {}

    public static void main(String[] args) throws Exception {
        Recovery test = new Recovery();
        for (List<Row> rows : List.of(test.ciphers(), test.signers(), test.keySources())) {
            for (Row row : rows) {
                try {
                    check(row);
                } catch (Exception | AssertionError e) {
                    throw new AssertionError(row.name, e);
                }
            }
        }
    }

    private static void check(Row row) throws Exception {
        row.init.run();
        Check.fails(Exception.class, "", row.fail);
        if (row.after == After.REFUSES) {
            // The JDK refuses an uninitialized Cipher by itself, in its own words.
            Check.fails(IllegalStateException.class, "", () -> unwrapRefusal(row.use));
            row.init.run();
        }
        row.use.run();
    }

    private static void unwrapRefusal(Check.Action use) throws Exception {
        try {
            use.run();
        } catch (SignatureException e) {
            throw e.getCause() instanceof IllegalStateException refusal ? refusal : e;
        }
    }

    private List<Row> ciphers() throws Exception {
        Cipher ctr = Cipher.getInstance("AES/CTR/NoPadding", hsm);
        Check.Action init = () -> ctr.init(Cipher.ENCRYPT_MODE, key, iv);
        Check.Action update = () -> ctr.update(BLOCK);
        Check.Action finish = () -> ctr.doFinal(BLOCK);
        Cipher gcm = Fixtures.cipher(hsm, Fixtures.GCM, Cipher.WRAP_MODE, key, null);
        byte[] wrapped = gcm.wrap(key);
        var parameters = gcm.getParameters();
        Check.Action initWrap = () -> gcm.init(Cipher.WRAP_MODE, key);
        Check.Action wrap = () -> gcm.wrap(key);
        Check.Action initUnwrap = () -> gcm.init(Cipher.UNWRAP_MODE, key, parameters);
        Check.Action unwrap = () -> gcm.unwrap(wrapped, "AES", Cipher.SECRET_KEY);
        Check.Action unwrapOther = () -> {
            gcm.updateAAD(BLOCK);
            gcm.unwrap(wrapped, "unknown", Cipher.SECRET_KEY);
        };
        return List.of(
                refuses("cipher init", init, () -> ctr.init(Cipher.ENCRYPT_MODE, foreign), finish),
                refuses("cipher update", init, loggedOut(update), finish),
                refuses("cipher doFinal", init, loggedOut(finish), update),
                works("short buffer", init, () -> ctr.doFinal(BLOCK, 0, 16, new byte[1]), finish),
                refuses("wrap", initWrap, loggedOut(wrap), wrap),
                works("rejected key", initWrap, () -> gcm.wrap(foreign), wrap),
                refuses("unwrap", initUnwrap, loggedOut(unwrap), unwrap),
                works("rejected algorithm", initUnwrap, unwrapOther, unwrap));
    }

    private List<Row> signers() throws Exception {
        Mac mac = Mac.getInstance("AESCMAC", hsm);
        Check.Action initMac = () -> mac.init(key);
        Check.Action resetMac = () -> {
            mac.reset();
            mac.doFinal();
        };
        Signature ecdsa = Signature.getInstance("SHA256withECDSA", hsm);
        Check.Action initSign = () -> ecdsa.initSign(pair.getPrivate());
        Check.Action initVerify = () -> ecdsa.initVerify(pair.getPublic());
        byte[] signed = Fixtures.sign(ecdsa, pair.getPrivate(), BLOCK);
        Check.Action verify = () -> ecdsa.verify(signed);
        KeyPair other = KeyPairGenerator.getInstance("EC", "SunEC").generateKeyPair();
        PSSParameterSpec pss = new PSSParameterSpec("SHA-256", "MGF1", null, 32, 1);
        return List.of(
                refuses("MAC init", initMac, () -> mac.init(foreign), resetMac),
                refuses("MAC doFinal", initMac, loggedOut(mac::doFinal), mac::doFinal),
                works("MAC reset", initMac, loggedOut(mac::doFinal), resetMac),
                refuses("initSign", initSign, () -> ecdsa.initSign(other.getPrivate()),
                        ecdsa::sign),
                refuses("initVerify", initVerify, () -> ecdsa.initVerify(other.getPublic()),
                        verify),
                refuses("setParameter", initSign, () -> ecdsa.setParameter(pss), ecdsa::sign),
                refuses("sign", initSign, loggedOut(ecdsa::sign), ecdsa::sign),
                refuses("short signature", initSign, () -> ecdsa.sign(new byte[8], 0, 8),
                        ecdsa::sign),
                refuses("verify", initVerify, loggedOut(verify), verify),
                works("malformed signature", initVerify, () -> ecdsa.verify(BLOCK), verify));
    }

    private List<Row> keySources() throws Exception {
        KeyAgreement ecdh = KeyAgreement.getInstance("ECDH", hsm);
        Check.Action agree = () -> {
            ecdh.init(pair.getPrivate());
            ecdh.doPhase(pair.getPublic(), true);
        };
        Check.Action derive = () -> ecdh.generateSecret("AES");
        KeyGenerator aes = KeyGenerator.getInstance("AES", hsm);
        KeyPairGenerator ec = KeyPairGenerator.getInstance("EC", hsm);
        SecretKeyFactory factory = SecretKeyFactory.getInstance("AES", hsm);
        Check.Action translate = () -> factory.translateKey(foreign);
        KeyStore store = Fixtures.store(hsm);
        Check.Action load = () -> store.load(null, null);
        Check.Action loadDamaged = () -> store.load(new ByteArrayInputStream(BLOCK), null);
        Check.Action save = () -> store.store(null, null);
        return List.of(
                refuses("agreement init", agree, () -> ecdh.init(key), derive),
                refuses("second peer", agree, () -> ecdh.doPhase(pair.getPublic(), true), derive),
                refuses("derive", agree, loggedOut(derive), derive),
                refuses("key size", () -> aes.init(128), () -> aes.init(-1), aes::generateKey),
                works("key", () -> aes.init(128), loggedOut(aes::generateKey), aes::generateKey),
                refuses("curve", () -> ec.initialize(256), () -> ec.initialize(1), ec::genKeyPair),
                works("pair", () -> ec.initialize(256), loggedOut(ec::genKeyPair), ec::genKeyPair),
                works("factory", translate, loggedOut(translate), translate),
                refuses("load, then store", load, loadDamaged, save),
                refuses("load, then read", load, loadDamaged, () -> store.getCertificate("a")));
    }

    /** Makes the HSM fail one call. */
    private Check.Action loggedOut(Check.Action call) {
        return () -> {
            hsm.logout();
            try {
                call.run();
            } finally {
                hsm.login(null, Fixtures.pin("user:1234"));
                pair = KeyPairGenerator.getInstance("EC", hsm).generateKeyPair();
            }
        };
    }

    private static Row refuses(
            String name, Check.Action init, Check.Action fail, Check.Action use) {
        return new Row(name, init, fail, use, After.REFUSES);
    }

    private static Row works(String name, Check.Action init, Check.Action fail, Check.Action use) {
        return new Row(name, init, fail, use, After.WORKS);
    }
}

package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import java.security.Provider;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;
import strongroom.jce.Hash;
import strongroom.jce.Pkcs11;

/** The table of algorithms. */
final class Services {
    private final List<Provider.Service> all = new ArrayList<>();
    private final Provider provider;
    private final Token token;

    private Services(Provider provider, Token token) {
        this.provider = provider;
        this.token = token;
    }

    static List<Provider.Service> of(Provider provider, Token token) {
        Services services = new Services(provider, token);
        services.addKeyManagement();
        services.addCiphers();
        services.addSignatures();
        Stream.of(Hash.values()).forEach(services::addWithHash);
        return services.all;
    }

    private void addKeyManagement() {
        add("KeyStore", CloudHsmProvider.CLOUDHSM_KEYSTORE_TYPE, () -> new HsmKeyStore(token));
        add("SecureRandom", "AES-CTR-DRBG", () -> new HsmRandom(token));
        add("KeyAgreement", "ECDH", () -> new EcdhAgreement(token, null));
        addSecretKeys("AES");
        addSecretKeys("GenericSecret");
        for (KeyType type : List.of(KeyType.RSA, KeyType.EC)) {
            add("KeyPairGenerator", type.name(), () -> new HsmKeyPairGenerator(token, type));
            add("KeyFactory", type.name(), () -> new HsmKeyFactory(token, type));
        }
    }

    private void addSecretKeys(String algorithm) {
        add("KeyGenerator", algorithm, () -> new HsmKeyGenerator(token, algorithm));
        add("SecretKeyFactory", algorithm, () -> new HsmSecretKeyFactory(token, algorithm));
    }

    private void addCiphers() {
        for (BlockCipher.Transformation kind : BlockCipher.Transformation.values()) {
            add("Cipher", kind.standardName, () -> new BlockCipher(token, kind));
        }
        add("Cipher", "AES/GCM/NoPadding", () -> new GcmCipher(token));
        addAesWrap("NoPadding", Pkcs11.CKM_CLOUDHSM_AES_KEY_WRAP_NO_PAD);
        addAesWrap("PKCS5Padding", Pkcs11.CKM_CLOUDHSM_AES_KEY_WRAP_PKCS5_PAD);
        addAesWrap("ZeroPadding", Pkcs11.CKM_CLOUDHSM_AES_KEY_WRAP_ZERO_PAD);
        add("Cipher", "RSA/ECB/NoPadding", () -> new RsaCipher(token, RsaCipher.Scheme.RAW, null));
        add("Cipher", "RSA/ECB/PKCS1Padding",
            () -> new RsaCipher(token, RsaCipher.Scheme.PKCS1, null));
        addOaep("OAEPPadding", Hash.SHA1);
    }

    private void addAesWrap(String padding, int mechanism) {
        add("Cipher", "AESWrap/ECB/" + padding, () -> new AesWrapCipher(token, mechanism));
    }

    private void addOaep(String padding, Hash hash) {
        add("Cipher", "RSA/ECB/" + padding,
            () -> new RsaCipher(token, RsaCipher.Scheme.OAEP, hash));
        add("Cipher", "RSAAESWrap/ECB/" + padding,
            () -> new RsaCipher(token, RsaCipher.Scheme.AES_WRAP, hash));
    }

    private void addSignatures() {
        add("Signature", "NONEwithRSA", () -> new RsaSignature(token, null));
        add("Signature", "NONEwithECDSA", () -> new EcdsaSignature(token, null));
        add("Signature", "RSASSA-PSS", () -> new PssSignature(token, null));
        add("Mac", "AESCMAC", () -> new HsmMac(token, null));
    }

    private void addWithHash(Hash hash) {
        add("MessageDigest", hash.standardName, () -> new LocalDigest(hash));
        add("Mac", "Hmac" + hash, () -> new HsmMac(token, hash));
        add("Signature", hash + "withRSA", () -> new RsaSignature(token, hash));
        add("Signature", hash + "withRSA/PSS", () -> new PssSignature(token, hash));
        add("Signature", hash + "withRSAandMGF1", () -> new PssSignature(token, hash));
        add("Signature", hash + "withECDSA", () -> new EcdsaSignature(token, hash));
        add("KeyAgreement", "ECDHwithX963" + hash + "KDF", () -> new EcdhAgreement(token, hash));
        addSecretKeys("Hmac" + hash);
        addOaep("OAEPWith" + hash.standardName + "AndMGF1Padding", hash);
    }

    private void add(String type, String algorithm, Supplier<Object> engine) {
        all.add(new Provider.Service(provider, type, algorithm, getClass().getName(), null, null) {
            @Override
            public Object newInstance(Object parameter) {
                return engine.get();
            }

            /** Makes the JCA pass over this provider for keys that it cannot use. */
            @Override
            public boolean supportsParameter(Object parameter) {
                return parameter instanceof CloudHsmKey key && key.token() == token;
            }
        });
    }
}

package com.amazonaws.cloudhsm.jce.provider;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.security.KeyStore;
import java.security.KeyStoreException;
import java.security.NoSuchAlgorithmException;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * The part of a key store that is in its file: certificates, in PKCS #12.
 *
 * <p>PKCS #12 aliases ignore case and labels do not, so an entry's name is its alias in
 * hexadecimal. The certificates of a key's chain have the suffixes {@code .0}, {@code .1} and so
 * on.
 */
final class CertificateFile {
    private static final HexFormat HEX = HexFormat.of();

    final Map<String, Certificate> trusted = new TreeMap<>();
    final Map<String, List<Certificate>> chains = new TreeMap<>();

    /** Reads a file, or returns an empty one if {@code in} is null. */
    static CertificateFile read(InputStream in, char[] password)
            throws IOException, NoSuchAlgorithmException, CertificateException {
        CertificateFile file = new CertificateFile();
        try {
            KeyStore store = KeyStore.getInstance("PKCS12");
            store.load(in, password);
            for (String name : Collections.list(store.aliases())) {
                file.add(store, name);
            }
        } catch (KeyStoreException | IllegalArgumentException e) {
            throw new IOException(
                    "the file is not of type CloudHSM; use keytool -importkeystore", e);
        }
        return file;
    }

    /** Writes all certificates but the chains of the aliases in {@code omitted}. */
    void write(OutputStream out, char[] password, Set<String> omitted)
            throws IOException, NoSuchAlgorithmException, CertificateException {
        try {
            KeyStore store = KeyStore.getInstance("PKCS12");
            store.load(null, null);
            for (Map.Entry<String, Certificate> entry : trusted.entrySet()) {
                store.setCertificateEntry(encode(entry.getKey()), entry.getValue());
            }
            for (Map.Entry<String, List<Certificate>> chain : chains.entrySet()) {
                if (omitted.contains(chain.getKey())) {
                    continue;
                }
                int index = 0;
                for (Certificate certificate : chain.getValue()) {
                    store.setCertificateEntry(encode(chain.getKey()) + "." + index++, certificate);
                }
            }
            store.store(out, password);
        } catch (KeyStoreException e) {
            throw new CertificateException(e.getMessage(), e);
        }
    }

    /** Returns a trusted certificate, the first of a chain, or null. */
    Certificate certificate(String alias) {
        return chains.containsKey(alias) ? chains.get(alias).get(0) : trusted.get(alias);
    }

    Set<String> aliases() {
        Set<String> aliases = new TreeSet<>(trusted.keySet());
        aliases.addAll(chains.keySet());
        return aliases;
    }

    private void add(KeyStore store, String name) throws KeyStoreException {
        String encoded = name.replaceFirst("\\.\\d+$", "");
        String alias = new String(HEX.parseHex(encoded), StandardCharsets.UTF_8);
        if (store.isKeyEntry(name)) {
            throw new KeyStoreException("the file contains a key");
        } else if (name.equals(encoded)) {
            trusted.put(alias, store.getCertificate(name));
        } else if (name.endsWith(".0")) {
            List<Certificate> chain = new ArrayList<>();
            while (store.containsAlias(encoded + "." + chain.size())) {
                chain.add(store.getCertificate(encoded + "." + chain.size()));
            }
            chains.put(alias, chain);
        }
    }

    private static String encode(String alias) {
        return HEX.formatHex(alias.getBytes(StandardCharsets.UTF_8));
    }
}

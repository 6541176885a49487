use super::{private_key, roots};

#[test]
fn files_without_certificates_are_refused_by_their_names() {
    let folder = tempfile::tempdir().unwrap();
    for (name, content, told) in [
        ("empty.pem", Some(&b""[..]), "no PEM certificate"),
        (
            "broken.pem",
            Some(b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"),
            "invalid certificate",
        ),
        ("binary.cer", Some(b"\x30\x82\x01\x02\x30"), "must be PEM"),
        (
            "joined.pem",
            Some(b"-----BEGIN CERTIFICATE-----AAAA-----END CERTIFICATE-----\n"),
            "line breaks are intact",
        ),
        (
            "escaped.pem",
            Some(br"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"),
            "line breaks are intact",
        ),
        (
            "indented.pem",
            Some(b"  -----BEGIN CERTIFICATE-----\n  AAAA\n  -----END CERTIFICATE-----\n"),
            "must start a line",
        ),
        ("none.pem", None, "No such file"),
    ] {
        let path = folder.path().join(name);
        if let Some(content) = content {
            std::fs::write(&path, content).unwrap();
        }
        let error = roots(&path).unwrap_err().to_string();
        assert!(error.contains(name) && error.contains(told), "{error}");
    }
}

#[test]
fn what_keeps_a_private_key_from_being_read_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("server.key");
    for (content, told) in [
        (
            "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n",
            "is encrypted",
        ),
        (
            "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\nAAAA\n-----END RSA PRIVATE KEY-----\n",
            "is encrypted",
        ),
        ("", "no PEM private key"),
        ("-----BEGIN PRIVATE KEY-----\nAAAA\n", "no END line"),
    ] {
        std::fs::write(&path, content).unwrap();
        let error = private_key(&path, "a setting").unwrap_err().to_string();
        assert!(
            error.contains("server.key: ") && error.contains(told),
            "{error}"
        );
    }
}

#[test]
fn a_bundle_is_read_however_it_was_saved() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("bundle.pem");
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let pem = made.cert.pem();
    let unreadable = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    let utf16 = format!("\u{feff}{pem}");
    let utf16 = utf16.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (content, is_good) in [
        (pem.clone().into_bytes(), true),
        (utf16, true),
        (format!("{unreadable}{pem}").into_bytes(), true),
        (unreadable.into(), false),
    ] {
        std::fs::write(&path, content).unwrap();
        assert_eq!(super::bundle(&path).is_ok(), is_good);
    }
}

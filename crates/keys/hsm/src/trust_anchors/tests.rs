#[allow(unreachable_pub, reason = "testkit exports it")]
#[path = "../../../../testing/testkit/src/skip.rs"]
mod skip;

use std::path::Path;
use std::process::Command;

use strongroom_base::env::SystemClock;
use strongroom_base::{Clock as _, UnixMillis};
use strongroom_key_protocol::error::ErrorCode;

use self::skip::skip_without;
use super::TrustAnchors;

const YEAR: i64 = 365 * 24 * 60 * 60 * 1000;

/// Runs `openssl` in `folder`. Arguments are separated by spaces.
fn openssl(folder: &Path, arguments: &str) {
    let run = Command::new("openssl")
        .args(arguments.split(' '))
        .current_dir(folder)
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&run.stderr);
    assert!(run.status.success(), "{arguments}: {stderr}");
}

/// Returns a DER client certificate issued by `authority`, following AWS's guide. `more` holds
/// further arguments for `openssl x509`.
fn issue(folder: &Path, authority: &str, more: &str) -> Vec<u8> {
    openssl(
        folder,
        &format!(
            "x509 -req -days 30 -in client.csr -CA {authority}.crt -CAkey {authority}.key -CAcreateserial -outform DER -out client.der{more}"
        ),
    );
    std::fs::read(folder.join("client.der")).unwrap()
}

fn authority(folder: &Path, name: &str, key: &str) -> Vec<u8> {
    openssl(folder, &format!("genpkey {key} -out {name}.key"));
    openssl(
        folder,
        &format!("req -new -x509 -days 60 -key {name}.key -subj /CN={name} -out {name}.crt"),
    );
    openssl(
        folder,
        &format!("x509 -in {name}.crt -outform DER -out {name}.der"),
    );
    std::fs::read(folder.join(format!("{name}.der"))).unwrap()
}

#[test]
fn only_certificates_issued_by_an_anchor_are_trusted() {
    if skip_without("openssl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let curve = "-algorithm EC -pkeyopt ec_paramgen_curve:P-384";
    let ours = authority(
        folder,
        "ours",
        "-algorithm RSA -pkeyopt rsa_keygen_bits:2048",
    );
    let second = authority(folder, "second", curve);
    authority(folder, "others", curve);
    openssl(folder, "genpkey -algorithm RSA -out client.key");
    openssl(
        folder,
        "req -new -key client.key -subj /CN=client -out client.csr",
    );
    let (anchors, number) = TrustAnchors::default().with(&ours).unwrap();
    assert_eq!(number, 1);
    let (anchors, number) = anchors.with(&second).unwrap();
    assert_eq!(number, 2);

    let usage = |name: &str, value: &str| {
        std::fs::write(folder.join(name), format!("extendedKeyUsage={value}\n")).unwrap();
        format!(" -extfile {name}")
    };
    let (client, server) = (
        usage("client.ext", "clientAuth"),
        usage("server.ext", "serverAuth"),
    );
    for (authority, more, is_trusted) in [
        ("ours", "", true),
        ("second", "", true),
        ("ours", client.as_str(), true),
        ("ours", server.as_str(), false),
        ("others", "", false),
    ] {
        let certificate = issue(folder, authority, more);
        // Read the clock after issuing, because the certificate is valid from that second.
        let now = SystemClock.now();
        assert_eq!(
            anchors.trusts(&certificate, now),
            is_trusted,
            "{authority}{more}"
        );
        for years in [-1, 1] {
            let another_time = UnixMillis(now.0 + years * YEAR);
            assert!(!anchors.trusts(&certificate, another_time), "{years}");
        }
    }
    let certificate = issue(folder, "second", "");
    let without = anchors.without(2).unwrap();
    assert!(!without.trusts(&certificate, SystemClock.now()));
}

#[test]
fn anchors_are_limited_in_number_and_key_type() {
    if skip_without("openssl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let curve = |name: &str| format!("-algorithm EC -pkeyopt ec_paramgen_curve:{name}");
    let certificates = ["a", "b", "c"].map(|name| authority(folder, name, &curve("P-256")));
    let unsupported = authority(folder, "unusual", &curve("secp256k1"));
    let refused = |anchors: &TrustAnchors, certificate: &[u8]| anchors.with(certificate).err();
    let none = TrustAnchors::default();
    assert_eq!(
        refused(&none, &unsupported),
        Some(ErrorCode::PublicKeyInvalid)
    );
    assert_eq!(refused(&none, b"none"), Some(ErrorCode::PublicKeyInvalid));
    let (one, _) = none.with(&certificates[0]).unwrap();
    assert_eq!(
        refused(&one, &certificates[0]),
        Some(ErrorCode::ActionProhibited)
    );
    let (two, _) = one.with(&certificates[1]).unwrap();
    assert_eq!(
        refused(&two, &certificates[2]),
        Some(ErrorCode::DeviceMemory)
    );
    assert_eq!(two.without(7).err(), Some(ErrorCode::ArgumentsBad));
    let left = two.with_enforcement(true).without(1).unwrap();
    assert_eq!(left.without(2).err(), Some(ErrorCode::ActionProhibited));
    // A freed number is reused, and encoding preserves all state.
    let stored = TrustAnchors::decode(&left.encode()).unwrap();
    assert_eq!(stored.with(&certificates[0]).unwrap().1, 1);
    assert!(stored.is_required);
}

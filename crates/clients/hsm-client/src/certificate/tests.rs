#[allow(unreachable_pub, reason = "testkit exports it")]
#[path = "../../../../testing/testkit/src/skip.rs"]
mod skip;

use std::path::Path;
use std::process::Command;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer};

use self::skip::skip_without;
use super::certifies;

fn openssl(folder: &Path, arguments: &str) {
    let arguments = arguments.split(' ');
    let run = Command::new("openssl")
        .args(arguments)
        .current_dir(folder)
        .output();
    let run = run.unwrap();
    assert!(
        run.status.success(),
        "{}",
        String::from_utf8_lossy(&run.stderr)
    );
}

fn certificate(folder: &Path, name: &str) -> Vec<u8> {
    CertificateDer::from_pem_file(folder.join(name))
        .unwrap()
        .to_vec()
}

/// Signs a request like the HSM's, following AWS's guide, with several CA key types and hashes.
#[test]
fn openssl_certificates_certify_only_their_own_key() {
    if skip_without("openssl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let subject = "-subj /CN=cluster";
    openssl(
        folder,
        "ecparam -genkey -name prime256v1 -noout -out cluster.key",
    );
    openssl(
        folder,
        &format!("req -new -key cluster.key -out cluster.csr {subject}"),
    );
    openssl(folder, "pkey -in cluster.key -pubout -out cluster.pub");
    let key = SubjectPublicKeyInfoDer::from_pem_file(folder.join("cluster.pub")).unwrap();
    for (key_pair, hash) in [
        ("genrsa -out ca.key 2048", "sha256"),
        ("genrsa -out ca.key 2048", "sha512"),
        (
            "ecparam -genkey -name secp384r1 -noout -out ca.key",
            "sha384",
        ),
    ] {
        openssl(folder, key_pair);
        openssl(
            folder,
            "req -new -x509 -days 9 -key ca.key -out ca.crt -subj /CN=ca",
        );
        openssl(
            folder,
            &format!(
                "x509 -req -days 9 -in cluster.csr -CA ca.crt -CAkey ca.key -CAcreateserial -{hash} -out cluster.crt"
            ),
        );
        let (cluster, ca) = (
            certificate(folder, "cluster.crt"),
            certificate(folder, "ca.crt"),
        );
        assert!(certifies(&cluster, key.as_ref(), &ca), "{key_pair} {hash}");
        // A different key, a different CA and an altered byte all fail.
        assert!(!certifies(&cluster, &ca, &ca));
        assert!(!certifies(&cluster, key.as_ref(), &cluster));
        for offset in [20, cluster.len() / 2, cluster.len() - 1] {
            let mut changed = cluster.clone();
            changed[offset] ^= 1;
            assert!(!certifies(&changed, key.as_ref(), &ca), "byte {offset}");
        }
    }
}

#[test]
fn malformed_certificates_are_rejected() {
    for bytes in [[].as_slice(), &[0x30, 0], &[0x30, 0x80], &[0xff; 40]] {
        assert!(!certifies(bytes, bytes, bytes));
    }
}

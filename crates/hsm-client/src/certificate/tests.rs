use std::path::Path;
use std::process::Command;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer};

use super::proves;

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

/// A request as the HSM makes it, signed as AWS's guide says, by keys and hashes of all kinds.
#[test]
fn certificates_of_openssl_prove_their_key_alone() {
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
        assert!(proves(&cluster, key.as_ref(), &ca), "{key_pair} {hash}");
        // Another key, another authority, and one changed byte.
        assert!(!proves(&cluster, &ca, &ca));
        assert!(!proves(&cluster, key.as_ref(), &cluster));
        for endpoint in [20, cluster.len() / 2, cluster.len() - 1] {
            let mut changed = cluster.clone();
            changed[endpoint] ^= 1;
            assert!(!proves(&changed, key.as_ref(), &ca), "byte {endpoint}");
        }
    }
}

#[test]
fn nothing_is_no_certificate() {
    for bytes in [[].as_slice(), &[0x30, 0], &[0x30, 0x80], &[0xff; 40]] {
        assert!(!proves(bytes, bytes, bytes));
    }
}

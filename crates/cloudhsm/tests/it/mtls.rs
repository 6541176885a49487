//! Programs that show a certificate, and those that have none.

use std::path::Path;
use std::process::Command;

use strongroom_hsm_api::application::{
    AddTrustAnchor, ListTrustAnchors, RemoveTrustAnchor, Role, SetMtlsEnforcement,
};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_client::{ClientError, Hsm, Identity};

use crate::harness::{Bench, PASSWORD, refused};

fn openssl(folder: &Path, arguments: &str) {
    let run = Command::new("openssl")
        .args(arguments.split(' '))
        .current_dir(folder)
        .output()
        .unwrap();
    let told = String::from_utf8_lossy(&run.stderr);
    assert!(run.status.success(), "{arguments}: {told}");
}

/// An authority in DER, and somebody with a certificate that it signed.
fn authority(folder: &Path, name: &str) -> (Vec<u8>, Identity) {
    for step in [
        "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out NAME.key",
        "req -new -x509 -days 9 -key NAME.key -subj /CN=NAME -out NAME.crt",
        "x509 -in NAME.crt -outform DER -out NAME.der",
        "genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:2048 -out client.key",
        "req -new -key client.key -subj /CN=client -out client.csr",
        "x509 -req -days 9 -in client.csr -CA NAME.crt -CAkey NAME.key -CAcreateserial -out client.crt",
    ] {
        openssl(folder, &step.replace("NAME", name));
    }
    let identity = Identity::read(&folder.join("client.crt"), &folder.join("client.key"));
    let certificate = std::fs::read(folder.join(format!("{name}.der"))).unwrap();
    (certificate, identity.unwrap())
}

fn log_in(hsm: &Hsm) -> Result<(), ClientError> {
    hsm.log_in(Role::Admin, "admin", PASSWORD)
}

#[test]
fn without_a_certificate_nobody_connects_where_one_is_required() {
    let folder = tempfile::tempdir().unwrap();
    let (ours, known) = authority(folder.path(), "ours");
    let (_, unknown) = authority(folder.path(), "others");
    let bench = Bench::with_users();
    let plain = bench.stranger();
    log_in(&plain).unwrap();
    let certificate = ours.as_slice();
    let alice = bench.application("alice");
    assert_eq!(
        alice.call(&AddTrustAnchor { certificate }).map(drop),
        refused(ErrorCode::UserTypeInvalid)
    );
    assert_eq!(
        plain.call(&AddTrustAnchor { certificate }).unwrap().number,
        1
    );

    // Who has none could not change it back, and would be locked out.
    let require = |hsm: &Hsm, is_required| hsm.call(&SetMtlsEnforcement { is_required });
    assert_eq!(require(&plain, true), refused(ErrorCode::ActionProhibited));
    let proven = bench.stranger_with(known.clone());
    log_in(&proven).unwrap();
    assert_eq!(require(&proven, true), Ok(()));
    assert_eq!(
        plain.call(&ListTrustAnchors {}).err(),
        Some(ClientError::Unreachable)
    );
    let listed = proven.call(&ListTrustAnchors {}).unwrap();
    assert!(listed.is_required && listed.anchors.0[0].certificate == ours);

    assert_eq!(log_in(&bench.stranger()), Err(ClientError::Unreachable));
    assert_eq!(
        log_in(&bench.stranger_with(unknown.clone())),
        Err(ClientError::Unreachable)
    );
    assert_eq!(log_in(&bench.stranger_with(known.clone())), Ok(()));

    let number = 1;
    assert_eq!(
        proven.call(&RemoveTrustAnchor { number }),
        refused(ErrorCode::ActionProhibited)
    );
    assert_eq!(require(&proven, false), Ok(()));
    assert_eq!(proven.call(&RemoveTrustAnchor { number }), Ok(()));
    // The connection's certificate is from an anchor that no longer exists.
    assert_eq!(require(&proven, true), refused(ErrorCode::ActionProhibited));
    // Nobody asks for certificates any more: one that says nothing does no harm.
    assert_eq!(log_in(&bench.stranger_with(unknown)), Ok(()));
}

#[test]
fn a_key_of_another_certificate_is_no_identity() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    authority(folder.path(), "ours");
    let wrong = Identity::read(&path("client.crt"), &path("ours.key"));
    let told = wrong.unwrap_err().to_string();
    assert!(
        told.ends_with("the private key is not that of the certificate"),
        "{told}"
    );
}

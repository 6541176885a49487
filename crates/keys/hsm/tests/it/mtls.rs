//! Clients with and without a certificate.

use std::path::Path;
use std::process::Command;

use strongroom_hsm_client::{ClientError, Hsm, Identity};
use strongroom_key_protocol::application::{
    AddTrustAnchor, ListTrustAnchors, RemoveTrustAnchor, Role, SetMtlsEnforcement,
};
use strongroom_key_protocol::error::ErrorCode;

use crate::harness::{Harness, PASSWORD, fails_with};
use crate::skip::skip_without;

fn openssl(folder: &Path, arguments: &str) {
    let run = Command::new("openssl")
        .args(arguments.split(' '))
        .current_dir(folder)
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&run.stderr);
    assert!(run.status.success(), "{arguments}: {stderr}");
}

/// Returns a new DER CA certificate, and a client identity that it issued.
fn create_ca(folder: &Path, name: &str) -> (Vec<u8>, Identity) {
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
fn enforcement_rejects_clients_without_a_valid_certificate() {
    if skip_without("openssl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let (ours, known) = create_ca(folder.path(), "ours");
    let (_, unknown) = create_ca(folder.path(), "others");
    let harness = Harness::with_users();
    let plain = harness.client();
    log_in(&plain).unwrap();
    let certificate = ours.as_slice();
    let alice = harness.application("alice");
    assert_eq!(
        alice.call(&AddTrustAnchor { certificate }).map(drop),
        fails_with(ErrorCode::UserTypeInvalid)
    );
    assert_eq!(
        plain.call(&AddTrustAnchor { certificate }).unwrap().number,
        1
    );

    // An admin without a certificate would be locked out, unable to undo the change.
    let require = |hsm: &Hsm, is_required| hsm.call(&SetMtlsEnforcement { is_required });
    assert_eq!(
        require(&plain, true),
        fails_with(ErrorCode::ActionProhibited)
    );
    let certified = harness.client_with(known.clone());
    log_in(&certified).unwrap();
    assert_eq!(require(&certified, true), Ok(()));
    assert_eq!(
        plain.call(&ListTrustAnchors {}).err(),
        Some(ClientError::Unreachable)
    );
    let listed = certified.call(&ListTrustAnchors {}).unwrap();
    assert!(listed.is_required && listed.anchors.0[0].certificate == ours);

    assert_eq!(log_in(&harness.client()), Err(ClientError::Unreachable));
    assert_eq!(
        log_in(&harness.client_with(unknown.clone())),
        Err(ClientError::Unreachable)
    );
    assert_eq!(log_in(&harness.client_with(known.clone())), Ok(()));

    let number = 1;
    assert_eq!(
        certified.call(&RemoveTrustAnchor { number }),
        fails_with(ErrorCode::ActionProhibited)
    );
    assert_eq!(require(&certified, false), Ok(()));
    assert_eq!(certified.call(&RemoveTrustAnchor { number }), Ok(()));
    // The connection's certificate is from an anchor that no longer exists.
    assert_eq!(
        require(&certified, true),
        fails_with(ErrorCode::ActionProhibited)
    );
    // Without anchors the HSM requests no certificate, so an unknown one is harmless.
    assert_eq!(log_in(&harness.client_with(unknown)), Ok(()));
}

#[test]
fn a_mismatched_private_key_is_rejected() {
    if skip_without("openssl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    create_ca(folder.path(), "ours");
    let wrong = Identity::read(&path("client.crt"), &path("ours.key"));
    let message = wrong.unwrap_err().to_string();
    assert!(
        message.ends_with("the private key does not match the certificate"),
        "{message}"
    );
}

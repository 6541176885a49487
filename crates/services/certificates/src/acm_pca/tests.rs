//! Private CA while domain time and the system clock disagree, or a queue is full.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_core::threads::queue::Party;
use strongroom_pki::Serial;
use strongroom_pki::validity::BACKDATING_SECONDS;
use strongroom_workbench::DAY;
use strongroom_workbench::queues::{fill, occupy};
use tokio::time::timeout;

use super::{SERVICE, crls, timers};
use crate::workbench::Bench;

async fn call(bench: &Bench, operation: &str, input: Value) -> Value {
    let root = bench.root();
    let call = bench.json_with(&root, "us-east-1", &SERVICE, operation, &input);
    Box::pin(call).await.unwrap()
}

async fn create(bench: &Bench, name: &str) -> Value {
    let input = json!({
        "CertificateAuthorityType": "ROOT",
        "CertificateAuthorityConfiguration": {
            "KeyAlgorithm": "EC_prime256v1",
            "SigningAlgorithm": "SHA256WITHECDSA",
            "Subject": {"CommonName": name},
        },
        "RevocationConfiguration": {"CrlConfiguration": {"Enabled": true, "CustomCname": "a.test"}},
    });
    call(bench, "CreateCertificateAuthority", input).await["CertificateAuthorityArn"].clone()
}

/// Has `issuer` sign the CSR of the CA `subject`.
async fn issue(bench: &Bench, issuer: &Value, subject: &Value, days: u32) -> Value {
    let input = json!({"CertificateAuthorityArn": subject});
    let csr = call(bench, "GetCertificateAuthorityCsr", input).await;
    let configuration = &describe(bench, issuer).await["CertificateAuthorityConfiguration"];
    let template = match issuer == subject {
        true => "RootCACertificate",
        false => "SubordinateCACertificate_PathLen0",
    };
    let input = json!({
        "CertificateAuthorityArn": issuer,
        "Csr": STANDARD.encode(csr["Csr"].as_str().unwrap()),
        "SigningAlgorithm": configuration["SigningAlgorithm"],
        "TemplateArn": format!("arn:aws:acm-pca:::template/{template}/V1"),
        "Validity": {"Type": "DAYS", "Value": days},
        "ReturnValues": "CERTIFICATE",
    });
    call(bench, "IssueCertificate", input).await
}

async fn certify(bench: &Bench, root: &Value, days: u32) {
    let issued = issue(bench, root, root, days).await;
    let certificate = STANDARD.encode(issued["Certificate"].as_str().unwrap());
    let input = json!({"CertificateAuthorityArn": root, "Certificate": certificate});
    call(bench, "ImportCertificateAuthorityCertificate", input).await;
}

async fn revoke(bench: &Bench, root: &Value, serial: &str) {
    try_revoke(bench, root, serial, "SUPERSEDED").await.unwrap();
}

/// Returns the message of a refusal.
async fn try_revoke(
    bench: &Bench,
    issuer: &Value,
    serial: &str,
    reason: &str,
) -> Result<(), String> {
    let input = json!({
        "CertificateAuthorityArn": issuer,
        "CertificateSerial": serial,
        "RevocationReason": reason,
    });
    let root = bench.root();
    let call = bench.json_with(&root, "us-east-1", &SERVICE, "RevokeCertificate", &input);
    let outcome = Box::pin(call).await;
    outcome.map(drop).map_err(|refusal| format!("{refusal:?}"))
}

/// Has `issuer` certify the CA `subject`, and returns the serial number.
async fn new_serial(bench: &Bench, issuer: &Value, subject: &Value) -> String {
    let issued = issue(bench, issuer, subject, 5).await;
    last_part(&issued["CertificateArn"]).to_owned()
}

async fn is_listed(bench: &Bench, issuer: &Value, serial: &str) -> bool {
    let (der, serial) = (crl(bench, issuer).await.der, Serial::parse(serial).unwrap());
    der.windows(16).any(|bytes| bytes == serial.0)
}

async fn describe(bench: &Bench, root: &Value) -> Value {
    let input = json!({"CertificateAuthorityArn": root});
    call(bench, "DescribeCertificateAuthority", input).await["CertificateAuthority"].clone()
}

fn last_part(arn: &Value) -> &str {
    arn.as_str().unwrap().rsplit('/').next().unwrap()
}

async fn crl(bench: &Bench, root: &Value) -> crls::Crl {
    let crl = crls::of_id(&bench.core, last_part(root)).await;
    crl.unwrap().unwrap()
}

#[tokio::test]
async fn dates_and_expiry_follow_the_system_clock_while_domain_time_lags() {
    let bench = Bench::new().await;
    let root = create(&bench, "root").await;
    certify(&bench, &root, 5).await;
    bench.clock.jump(DAY * 10);
    let now = bench.core.env.clock.now();
    assert!(bench.core.domain_time().plus(DAY * 9) < now);
    assert_eq!(describe(&bench, &root).await["Status"], "EXPIRED");
    certify(&bench, &root, 5).await;
    let (start, described) = (
        now.seconds() - BACKDATING_SECONDS,
        describe(&bench, &root).await,
    );
    assert_eq!(described["Status"], "ACTIVE");
    assert_eq!(described["NotBefore"].as_f64(), Some(start as f64));
    let period = crl(&bench, &root).await.period;
    let end = now.plus(DAY * 7).seconds();
    assert_eq!((period.not_before, period.not_after), (start, end));
}

#[tokio::test]
async fn a_clock_that_was_ahead_revives_no_authority_and_hides_no_revocation() {
    let bench = Bench::new().await;
    let (root, other) = (create(&bench, "root").await, create(&bench, "other").await);
    certify(&bench, &root, 3650).await;
    certify(&bench, &other, 5).await;
    bench.clock.run(DAY * 100);
    bench.clock.jump_back(DAY * 100);
    assert_eq!(describe(&bench, &other).await["Status"], "EXPIRED");
    let issued = issue(&bench, &root, &other, 5).await;
    let serial = last_part(&issued["CertificateArn"]);
    timers::tick(&bench.core).await.unwrap();
    revoke(&bench, &root, serial).await;
    let (der, serial) = (crl(&bench, &root).await.der, Serial::parse(serial).unwrap());
    assert!(der.windows(16).any(|bytes| bytes == serial.0));
}

#[tokio::test]
async fn an_unrecorded_revocation_outlasts_the_certificate_of_its_authority() {
    let bench = Bench::new().await;
    let (root, serial) = (create(&bench, "root").await, Serial([0x77; 16]));
    certify(&bench, &root, 5).await;
    revoke(&bench, &root, &format!("unrecorded:{serial}")).await;
    certify(&bench, &root, 3650).await;
    bench.clock.run(DAY * 100);
    timers::tick(&bench.core).await.unwrap();
    let der = crl(&bench, &root).await.der;
    assert!(der.windows(16).any(|bytes| bytes == serial.0));
}

#[tokio::test]
async fn a_compromise_revokes_every_certificate_with_the_key_of_a_ca() {
    let bench = Bench::new().await;
    let (root, other_root) = (create(&bench, "root").await, create(&bench, "other").await);
    certify(&bench, &root, 3650).await;
    certify(&bench, &other_root, 3650).await;
    let unrelated = new_serial(&bench, &root, &create(&bench, "unrelated").await).await;
    for reason in [
        "KEY_COMPROMISE",
        "CERTIFICATE_AUTHORITY_COMPROMISE",
        "A_A_COMPROMISE",
    ] {
        for was_superseded in [false, true] {
            let holder = create(&bench, "holder").await;
            let mut issued = Vec::new();
            for issuer in [&root, &root, &root, &other_root] {
                issued.push((issuer, new_serial(&bench, issuer, &holder).await));
            }
            let named = &issued[1].1;
            if was_superseded {
                revoke(&bench, &root, named).await;
                assert!(!is_listed(&bench, &root, &issued[0].1).await);
            }
            try_revoke(&bench, &root, named, reason).await.unwrap();
            for (issuer, serial) in &issued {
                assert!(is_listed(&bench, issuer, serial).await, "{reason}");
            }
            let again = try_revoke(&bench, &root, named, reason).await;
            assert!(again.unwrap_err().contains("already revoked"));
        }
    }
    assert!(!is_listed(&bench, &root, &unrelated).await);
}

#[tokio::test]
async fn a_compromise_is_refused_whole_if_a_certificate_with_the_key_would_stay_valid() {
    let bench = Bench::new().await;
    let (root, deleted) = (
        create(&bench, "root").await,
        create(&bench, "deleted").await,
    );
    certify(&bench, &root, 3650).await;
    certify(&bench, &deleted, 3650).await;
    let (self_signed, moved) = (create(&bench, "self").await, create(&bench, "moved").await);
    certify(&bench, &self_signed, 3650).await;
    new_serial(&bench, &deleted, &moved).await;
    let input = json!({"CertificateAuthorityArn": deleted, "Status": "DISABLED"});
    call(&bench, "UpdateCertificateAuthority", input).await;
    let input = json!({"CertificateAuthorityArn": deleted});
    call(&bench, "DeleteCertificateAuthority", input).await;
    for (holder, cause) in [(&self_signed, "trust stores"), (&moved, "is deleted")] {
        let serial = new_serial(&bench, &root, holder).await;
        let refused = try_revoke(&bench, &root, &serial, "KEY_COMPROMISE").await;
        assert!(refused.unwrap_err().contains(cause), "{cause}");
        assert!(!is_listed(&bench, &root, &serial).await);
        revoke(&bench, &root, &serial).await;
    }
}

/// A rotation of the domain key waits for the new key, and a background job for the CRL's slot.
#[tokio::test]
async fn a_new_ca_key_and_a_crl_wait_neither_for_ordinary_calls_nor_in_the_share_of_operators() {
    let bench = Bench::new().await;
    let queue = &bench.core.queues.private_keys;
    let block = || (fill(queue), occupy(queue, Party::Server).unwrap());
    let turns = block();
    let input = json!({
        "CertificateAuthorityType": "ROOT",
        "CertificateAuthorityConfiguration": {
            "KeyAlgorithm": "RSA_2048",
            "SigningAlgorithm": "SHA256WITHRSA",
            "Subject": {"CommonName": "root"},
        },
        "RevocationConfiguration": {"CrlConfiguration": {"Enabled": true, "CustomCname": "a.test"}},
    });
    let deadline = Duration::from_secs(100);
    let creating = call(&bench, "CreateCertificateAuthority", input);
    let root = &timeout(deadline, creating).await.unwrap()["CertificateAuthorityArn"];
    drop(turns);
    certify(&bench, root, 30).await;
    let _turns = block();
    timeout(deadline, crl(&bench, root)).await.unwrap();
}

#[tokio::test]
async fn a_compromised_key_is_never_certified_again() {
    let bench = Bench::new().await;
    let (root, other_root) = (create(&bench, "root").await, create(&bench, "other").await);
    certify(&bench, &root, 3650).await;
    certify(&bench, &other_root, 3650).await;
    let (retired, leaked) = (create(&bench, "old").await, create(&bench, "leaked").await);
    revoke(&bench, &root, &new_serial(&bench, &root, &retired).await).await;
    let serial = new_serial(&bench, &root, &leaked).await;
    let revoked = try_revoke(&bench, &root, &serial, "KEY_COMPROMISE").await;
    revoked.unwrap();
    let input = json!({"CertificateAuthorityArn": leaked});
    let csr = call(&bench, "GetCertificateAuthorityCsr", input).await;
    for _ in 0..2 {
        for issuer in [&root, &other_root] {
            let input = json!({
                "CertificateAuthorityArn": issuer,
                "Csr": STANDARD.encode(csr["Csr"].as_str().unwrap()),
                "SigningAlgorithm": "SHA256WITHECDSA",
                "Validity": {"Type": "DAYS", "Value": 5},
            });
            let caller = bench.root();
            let issuing =
                bench.json_with(&caller, "us-east-1", &SERVICE, "IssueCertificate", &input);
            let refusal = format!("{:?}", Box::pin(issuing).await.unwrap_err());
            assert!(refusal.contains("revoked as compromised"), "{refusal}");
            new_serial(&bench, issuer, &retired).await;
        }
        // The sweep deletes other certificates and revocations by then.
        bench.clock.run(DAY * 100);
        timers::tick(&bench.core).await.unwrap();
    }
}

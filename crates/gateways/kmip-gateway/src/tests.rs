use std::fs;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use landlock::{AccessFs, CompatLevel, Compatible, Ruleset, RulesetAttr};
use rcgen::{KeyPair, generate_simple_self_signed};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio::io::{AsyncWriteExt, duplex};
use tokio::time::{Instant, sleep};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::framing::{self, TRANSFER_TIMEOUT};
use crate::{client_verifier, sandbox};

#[tokio::test]
async fn a_certificate_is_useless_without_its_key() {
    let own = generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let other_key = KeyPair::generate().unwrap();
    let signing_with = |key: &KeyPair| {
        let key = any_supported_type(&PrivateKeyDer::Pkcs8(key.serialize_der().into())).unwrap();
        Arc::new(SingleCertAndKey::from(CertifiedKey::new(
            vec![own.cert.der().clone()],
            key,
        )))
    };
    let mut roots = RootCertStore::empty();
    roots.add(own.cert.der().clone()).unwrap();
    let server = ServerConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(client_verifier())
        .with_cert_resolver(signing_with(&own.signing_key));
    let acceptor = TlsAcceptor::from(Arc::new(server));
    for &version in rustls::ALL_VERSIONS {
        for (key, is_accepted) in [(&own.signing_key, true), (&other_key, false)] {
            let client = ClientConfig::builder_with_provider(Arc::new(default_provider()))
                .with_protocol_versions(&[version])
                .unwrap()
                .with_root_certificates(roots.clone())
                .with_client_cert_resolver(signing_with(key));
            let (near, far) = duplex(1 << 16);
            let connecting =
                TlsConnector::from(Arc::new(client)).connect("localhost".try_into().unwrap(), near);
            let (_client, accepted) = tokio::join!(connecting, acceptor.accept(far));
            assert_eq!(accepted.is_ok(), is_accepted, "{version:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn idle_trickling_and_stalled_clients_time_out() {
    let idle_timeout = Duration::from_secs(60);
    let (mut client, mut server) = duplex(64);
    let idle = framing::read(&mut server, idle_timeout, std::future::pending())
        .await
        .err()
        .unwrap();
    let stalled = framing::write(&mut server, &[0; 65]).await.unwrap_err();
    tokio::spawn(async move {
        for byte in [0x42, 0, 0x78, 1, 0, 0, 0, 32].into_iter().chain([0; 32]) {
            client.write_u8(byte).await.unwrap();
            sleep(Duration::from_secs(1)).await;
        }
    });
    let start = Instant::now();
    let trickling = framing::read(&mut server, idle_timeout, std::future::pending())
        .await
        .err()
        .unwrap();
    assert_eq!(start.elapsed().as_secs(), TRANSFER_TIMEOUT.as_secs());
    for error in [idle, stalled, trickling] {
        assert_eq!(error.kind(), ErrorKind::TimedOut, "{error}");
    }
}

#[test]
fn the_sandbox_allows_only_reading_the_named_folders() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [named, other] = folders.each_ref().map(|folder| folder.path().join("file"));
    fs::write(&named, "named").unwrap();
    fs::write(&other, "other").unwrap();
    let readable = [folders[0].path().to_owned()];
    let has_landlock = Ruleset::default()
        .set_compatibility(CompatLevel::HardRequirement)
        .handle_access(AccessFs::ReadFile)
        .is_ok();
    let confined = std::thread::spawn(move || {
        sandbox::enter(&readable).unwrap();
        assert_eq!(fs::read(&named).unwrap(), b"named");
        assert_eq!(fs::read(&other).is_err(), has_landlock);
        assert!(fs::write(&named, "changed").is_err());
        assert!(fs::remove_file(&named).is_err());
        assert!(TcpListener::bind("127.0.0.1:0").is_err());
        assert!(std::process::Command::new("true").status().is_err());
    });
    confined.join().unwrap();
}

use std::sync::Arc;

use bytes::Bytes;
use http::Request;
use http_body_util::Full;
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::{Endpoint, Unreachable};
use crate::tls::Trusted;

#[test]
fn endpoints_are_checked_before_anything_is_sent() {
    for wrong in [
        "ftp://host",
        "/path",
        "host:1",
        "http://host/?x=1",
        "http://host:99999",
        "http://host:45g9",
    ] {
        assert!(
            Endpoint::new(wrong.parse().unwrap(), None).is_err(),
            "{wrong}"
        );
    }
    let endpoint = Endpoint::new("http://[::1]:80/x".parse().unwrap(), None).unwrap();
    assert_eq!(
        (endpoint.host.as_str(), endpoint.authority()),
        ("::1", "[::1]:80")
    );
}

/// Greets one client by TLS with a certificate of its own, which is returned.
async fn server() -> (String, Trusted) {
    let names = vec!["localhost".to_owned()];
    server_with(CertificateParams::new(names).unwrap()).await
}

async fn server_with(certificate: CertificateParams) -> (String, Trusted) {
    let key = KeyPair::generate().unwrap();
    let certificate = certificate.self_signed(&key).unwrap().der().clone();
    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate.clone()], key)
        .unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        let (tcp, _) = listener.accept().await.unwrap();
        let Ok(mut stream) = TlsAcceptor::from(Arc::new(config)).accept(tcp).await else {
            return;
        };
        stream.read_u8().await.unwrap();
        stream
            .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nhi")
            .await
            .unwrap();
        stream.shutdown().await.unwrap();
    });
    let mut trusted = Trusted::default();
    trusted.add(certificate).unwrap();
    (format!("https://localhost:{port}"), trusted)
}

#[tokio::test]
async fn only_whom_the_roots_vouch_for_is_spoken_to() {
    let (url, roots) = server().await;
    let endpoint = Endpoint::new(url.parse().unwrap(), Some(roots)).unwrap();
    let request = Request::new(Full::new(Bytes::new()));
    let answer = endpoint.connect().await.unwrap().send(request, 2).await;
    assert_eq!(answer.unwrap().body(), "hi");

    let (url, _) = server().await;
    let (_, others) = server().await;
    let endpoint = Endpoint::new(url.parse().unwrap(), Some(others)).unwrap();
    assert!(matches!(endpoint.connect().await, Err(Unreachable::Tls(_))));
}

/// What `openssl req -x509` makes says that it is an authority.
#[tokio::test]
async fn a_server_may_have_the_very_certificate_that_is_trusted() {
    let authority = |name: &str| {
        let mut made = CertificateParams::new(vec![name.to_owned()]).unwrap();
        made.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        made
    };
    let reach = async |certificate, trusted: Option<Trusted>| {
        let (url, own) = server_with(certificate).await;
        let endpoint = Endpoint::new(url.parse().unwrap(), trusted.or(Some(own)));
        endpoint.unwrap().connect().await.map(drop)
    };
    reach(authority("localhost"), None).await.unwrap();
    let (_, another) = server_with(authority("localhost")).await;
    let mut expired = authority("localhost");
    expired.not_after = date_time_ymd(2020, 1, 1);
    for (certificate, trusted) in [
        (authority("localhost"), Some(another)),
        (authority("example.com"), None),
        (expired, None),
    ] {
        let refused = reach(certificate, trusted).await;
        assert!(matches!(refused, Err(Unreachable::Tls(_))));
    }
}

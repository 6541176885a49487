//! Certificates and keys of identity providers that are replaced while a server runs.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use rcgen::{CertifiedKey, KeyPair};
use rustix::process::Signal;
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::{Value, json};
use strongroom_testkit::{Program, Server, eventually};

use crate::program;
use crate::seal::{Made, PASSPHRASE};

/// The files are looked at every three seconds.
const RENEWED_MAX: Duration = Duration::from_secs(30);
const TLS: &str = "[tls]\ncertificate = \"server.pem\"\nkey = \"server.key\"\n";
/// In no message about a file that is broken.
const CANARY: &str = "kJ8vQ2xWq7LmT5tR9zYp3NbD4hGf6sXc";

/// A connection over TLS.
struct Connection(BufReader<StreamOwned<ClientConnection, TcpStream>>);

impl Connection {
    /// Connects to a server that must show `certificate`.
    fn open(address: SocketAddr, certificate: &CertificateDer<'static>) -> Option<Self> {
        let mut roots = RootCertStore::empty();
        roots.add(certificate.clone()).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let name = "localhost".try_into().unwrap();
        let client = ClientConnection::new(Arc::new(config), name).unwrap();
        let stream = StreamOwned::new(client, TcpStream::connect(address).unwrap());
        let mut connection = Self(BufReader::new(stream));
        connection.ask().map(|()| connection)
    }

    /// Sends a request; nothing when there is no answer.
    fn ask(&mut self) -> Option<()> {
        let request = b"GET / HTTP/1.1\r\nhost: localhost\r\n\r\n";
        self.0.get_mut().write_all(request).ok()?;
        let mut line = self.line()?;
        assert!(line.starts_with("HTTP/1.1 "), "{line}");
        let mut length = 0;
        while line != "\r\n" {
            line = self.line()?;
            if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().unwrap();
            }
        }
        self.0.read_exact(&mut vec![0; length]).ok()
    }

    /// The next line; nothing at the end.
    fn line(&mut self) -> Option<String> {
        let mut line = String::new();
        let length = self.0.read_line(&mut line).ok()?;
        (length > 0).then_some(line)
    }
}

fn certificate() -> CertifiedKey<KeyPair> {
    rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap()
}

/// A production server with TLS.
pub(crate) fn with_tls() -> Made {
    let (made, own) = (Made::with(&[], TLS), certificate());
    fs::write(made.path("server.pem"), own.cert.pem()).unwrap();
    fs::write(made.path("server.key"), own.signing_key.serialize_pem()).unwrap();
    made
}

/// What the root of its first account runs.
pub(crate) fn customer(made: &Made, server: &Server) -> Program {
    let (id, secret) = made.root_of("111122223333");
    let endpoint = format!("https://localhost:{}", server.address().port());
    let ca = made.path("server.pem").display().to_string();
    program()
        .with_variable("AWS_ENDPOINT_URL", &endpoint)
        .with_variable("AWS_REGION", "us-east-1")
        .with_variable("AWS_CA_BUNDLE", &ca)
        .with_variable("AWS_ACCESS_KEY_ID", &id)
        .with_variable("AWS_SECRET_ACCESS_KEY", &secret)
}

fn not_renewed(made: &Made) -> Vec<Value> {
    made.status()["not_renewed"].as_array().unwrap().clone()
}

#[test]
fn a_new_certificate_is_shown_without_a_restart() {
    let made = Made::with(&[], TLS);
    let put = |name: &str, text: &str| fs::write(made.path(name), text).unwrap();
    let [first, second, third] = [certificate(), certificate(), certificate()];
    put("server.pem", &first.cert.pem());
    put("server.key", &first.signing_key.serialize_pem());
    let server = made.serve();
    let connect = |certificate: &CertifiedKey<KeyPair>| {
        Connection::open(server.address(), certificate.cert.der())
    };
    let mut open = connect(&first).unwrap();
    assert!(connect(&second).is_none());

    put("server.key", &second.signing_key.serialize_pem());
    put("server.pem", &second.cert.pem());
    eventually("the second certificate", RENEWED_MAX, || {
        open.ask().expect("connections go on");
        connect(&second).map(drop)
    });
    assert!(connect(&first).is_none());
    open.ask().expect("connections go on");

    let broken = format!("-----BEGIN CERTIFICATE-----\n{CANARY}!\n-----END CERTIFICATE-----\n");
    put("server.pem", &broken);
    let told = eventually("a fault", RENEWED_MAX, || not_renewed(&made).pop());
    let told = told.as_str().unwrap();
    let path = made.path("server.pem").display().to_string();
    assert!(told.starts_with(&path), "{told}");
    let log = server.stderr();
    assert!(
        log.contains("nothing new from it is in use") && log.contains(&path),
        "{log}"
    );
    let text = made.run("status", &[]).succeeded();
    assert!(text.contains(&format!("NOT RENEWED  {path}: ")), "{text}");
    assert!(!format!("{told}{log}{text}").contains(&CANARY[..8]));
    assert!(connect(&second).is_some());

    // One file comes before the other.
    put("server.pem", &third.cert.pem());
    server.process().signal(Signal::HUP);
    assert!(connect(&second).is_some());
    put("server.key", &third.signing_key.serialize_pem());
    server.process().signal(Signal::HUP);
    eventually("the third certificate", RENEWED_MAX, || {
        connect(&third).map(drop)
    });
    eventually("no fault", RENEWED_MAX, || {
        not_renewed(&made).is_empty().then_some(())
    });
}

#[test]
fn whoever_unseals_is_told_what_clients_need() {
    let made = with_tls();
    let server = made.serve();
    let port = server.address().port();
    let told = made.unseal(PASSPHRASE).succeeded();
    let file = made.path("server.pem").display().to_string();
    assert_eq!(
        told,
        format!(
            "The server is open.\n\nClients need credentials, any Region, and the endpoint:\nexport AWS_ENDPOINT_URL=https://localhost:{port}\nexport AWS_ENDPOINT_URL_STS=https://localhost:{port}\nexport AWS_REGION=us-east-1 AWS_DEFAULT_REGION=us-east-1\nexport AWS_CA_BUNDLE={file}\nexport NODE_EXTRA_CA_CERTS={file}\n"
        )
    );
    // They are enough for a client.
    let created = customer(&made, &server).run(["key", "create"]);
    created.succeeded();
}

#[test]
fn clients_are_told_to_trust_the_ca_file_only_if_it_vouches_for_the_certificate() {
    for (vouches, expected) in [(true, "ca.pem"), (false, "server.pem")] {
        let made = with_tls();
        let ca = match vouches {
            true => fs::read_to_string(made.path("server.pem")).unwrap(),
            false => certificate().cert.pem(),
        };
        fs::write(made.path("ca.pem"), ca).unwrap();
        let _server = made.serve();
        let told = made.unseal(PASSPHRASE).succeeded();
        let export = format!("export AWS_CA_BUNDLE={}\n", made.path(expected).display());
        assert!(told.contains(&export), "{told}");
    }
}

/// A JWK set with keys of these ids.
fn key_set(ids: &[&str]) -> String {
    let keys = ids.iter().map(|id| {
        let pair = KeyPair::generate().unwrap();
        // An uncompressed point: a byte, x and y.
        let point = pair.public_key_raw();
        let [x, y] = [&point[1..33], &point[33..65]].map(base64url);
        json!({"kty": "EC", "crv": "P-256", "kid": id, "x": x, "y": y})
    });
    json!({"keys": keys.collect::<Vec<_>>()}).to_string()
}

fn base64url(bytes: &[u8]) -> String {
    let text = strongroom_testkit::base64(bytes);
    text.replace('+', "-").replace('/', "_").replace('=', "")
}

/// What the server says of a token of `issuer` that names the key `id` and has a wrong signature: whether it knows the key.
fn knows(made: &Made, server: &Server, issuer: &str, id: &str) -> bool {
    let header = json!({"alg": "ES256", "kid": id}).to_string();
    let claims = json!({"iss": issuer}).to_string();
    let parts = [header.as_bytes(), claims.as_bytes(), &[7; 64]].map(base64url);
    let token = parts.join(".");
    let role = "arn:aws:iam::111122223333:role/none";
    let reply = made.client(server).query(&format!(
        "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={role}&RoleSessionName=web&WebIdentityToken={token}"
    ));
    let text = reply.text();
    let is_unknown = text.contains("retrieve verification key");
    assert!(
        is_unknown || text.contains("signature of the ID Token"),
        "{text}"
    );
    !is_unknown
}

#[test]
fn new_keys_of_an_identity_provider_count_without_a_restart() {
    let provider = |name: &str| {
        format!(
            "[[oidc]]\nissuer = \"https://{name}.example\"\nkeys = \"{name}.json\"\naudiences = [\"a\"]\n"
        )
    };
    let made = Made::with(&[], &[provider("one"), provider("other")].concat());
    let put = |name: &str, text: &str| fs::write(made.path(name), text).unwrap();
    put("one.json", &key_set(&["k1"]));
    put("other.json", &key_set(&["k1"]));
    let server = made.serve();
    made.unseal(PASSPHRASE).succeeded();
    let knows = |name: &str, id: &str| {
        let issuer = format!("https://{name}.example");
        knows(&made, &server, &issuer, id)
    };
    assert!(knows("one", "k1") && !knows("one", "k2"));
    // One that is broken keeps its keys, and keeps no other from having new ones.
    put("other.json", &format!("{{\"keys\": \"{CANARY}\"}}"));
    put("one.json", &key_set(&["k2"]));
    server.process().signal(Signal::HUP);
    eventually("the new key", RENEWED_MAX, || {
        knows("one", "k2").then_some(())
    });
    assert!(!knows("one", "k1") && knows("other", "k1"));
    let told = eventually("a fault", RENEWED_MAX, || not_renewed(&made).pop());
    let told = told.as_str().unwrap().to_owned();
    assert!(
        told.contains("other.json: the keys are not a JWK set"),
        "{told}"
    );
    assert!(!told.contains(&CANARY[..8]) && !server.stderr().contains(&CANARY[..8]));
}

//! Mutual TLS with etcd's `--client-cert-auth`.

use std::fs;
use std::path::Path;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use strongroom_health::Condition::{EtcdCertificateExpired, EtcdMemberUnreachable};
use strongroom_store::SharedStore;
use strongroom_store_etcd::{Etcd, Options};

use crate::cluster::{Cluster, client};
use crate::skip::skip_without;
use crate::{assert_closed, assert_rejected, eventually, finds, next, put, write};

const PAST: i32 = 2001;
const FUTURE: i32 = 3001;

struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    /// Writes `NAME.pem`.
    fn new(folder: &Path, name: &str) -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, name);
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        fs::write(folder.join(format!("{name}.pem")), issuer.pem()).unwrap();
        Self(issuer)
    }

    /// Writes `NAME.pem` and `NAME.key`.
    fn issue(&self, folder: &Path, name: &str, expiry_year: i32) {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(expiry_year, 1, 1);
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.0).unwrap();
        fs::write(folder.join(format!("{name}.pem")), certificate.pem()).unwrap();
        fs::write(folder.join(format!("{name}.key")), key.serialize_pem()).unwrap();
    }
}

fn connect(cluster: &Cluster, folder: &Path, [ca, certificate, key]: [&str; 3]) -> Etcd {
    let options = Options {
        ca: Some(folder.join(format!("{ca}.pem"))),
        certificate: Some(folder.join(format!("{certificate}.pem"))),
        key: Some(folder.join(format!("{key}.key"))),
        ..Options::default()
    };
    client(&[&cluster.ports[0]], "a", &options).unwrap()
}

/// Starts etcd with `server.pem`, and waits until `node.pem` works.
async fn start(folder: &Path) -> (Cluster, Authority) {
    let authority = Authority::new(folder, "ca");
    authority.issue(folder, "server", FUTURE);
    authority.issue(folder, "node", FUTURE);
    let flag = |name: &str, file: &str| format!("--{name}={}", folder.join(file).display());
    let flags = [
        &flag("cert-file", "server.pem"),
        &flag("key-file", "server.key"),
        &flag("trusted-ca-file", "ca.pem"),
        "--client-cert-auth",
        "--max-txn-ops=512",
    ];
    let cluster = Cluster::spawn(1, "https", &flags);
    let etcd = connect(&cluster, folder, ["ca", "node", "node"]);
    eventually(async || etcd.check().await).await;
    (cluster, authority)
}

#[tokio::test]
async fn an_expired_client_certificate_is_reported_and_can_be_renewed_in_place() {
    if skip_without("etcd") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let (cluster, authority) = start(folder).await;
    authority.issue(folder, "node", PAST);
    let etcd = connect(&cluster, folder, ["ca", "node", "node"]);
    let expected = ["node.pem expired at 2001-01-01", "; replace the file"];
    assert_rejected(etcd.confirm(&[]).await, &expected);

    authority.issue(folder, "node", FUTURE);
    let mut feed = etcd.watch(0);
    for value in ["1", "2"] {
        let revision = write(&etcd, &[put("x", value)]).await;
        assert_eq!(next(&mut *feed).await.unwrap().revision, revision);
    }
}

#[tokio::test]
async fn each_wrong_certificate_is_reported_with_its_cause() {
    if skip_without("etcd") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let (cluster, authority) = start(folder).await;
    Authority::new(folder, "other-ca").issue(folder, "stranger", FUTURE);
    for (files, expected) in [
        (["other-ca", "node", "node"], "UnknownIssuer"),
        (
            ["ca", "node", "stranger"],
            "does not work with the certificate",
        ),
        (["ca", "missing", "node"], "missing.pem"),
    ] {
        assert_rejected(connect(&cluster, folder, files).check().await, &[expected]);
    }
    let stranger = connect(&cluster, folder, ["ca", "stranger", "stranger"]);
    assert_closed(stranger.check().await, "--trusted-ca-file");
    let plain = cluster.client(&[0], "a");
    assert_closed(plain.check().await, "if it serves TLS");

    // etcd reads its certificate for each connection.
    authority.issue(folder, "server", PAST);
    let etcd = connect(&cluster, folder, ["ca", "node", "node"]);
    assert_rejected(etcd.check().await, &["its certificate has expired"]);
}

#[tokio::test]
async fn certificates_are_announced_until_they_are_renewed() {
    if skip_without("etcd") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let (cluster, authority) = start(folder).await;
    let etcd = connect(&cluster, folder, ["ca", "node", "node"]);
    write(&etcd, &[put("x", "1")]).await;
    authority.issue(folder, "server", PAST);
    etcd.start_survey();
    let server = format!(":{} expired at 2001-01-01", cluster.ports[0].number);
    finds(&etcd, &[(EtcdCertificateExpired, server.as_str())]).await;

    authority.issue(folder, "server", FUTURE);
    authority.issue(folder, "node", PAST);
    let client = "node.pem expired at 2001-01-01";
    finds(
        &etcd,
        &[
            (EtcdCertificateExpired, client),
            (EtcdMemberUnreachable, client),
        ],
    )
    .await;
    // The connection that was open is not affected.
    write(&etcd, &[put("x", "2")]).await;

    authority.issue(folder, "node", FUTURE);
    finds(&etcd, &[]).await;
}

//! Addresses that lead nowhere, to another program, to another cluster or to low limits.

use std::io::Write;
use std::net::TcpListener;

use strongroom_store::{SharedError, SharedStore};
use strongroom_store_etcd::{Etcd, Options};

use crate::cluster::{Cluster, Port, client};
use crate::skip::skip_without;
use crate::{assert_closed, assert_rejected, eventually, put, try_write, write};

#[tokio::test]
async fn an_unreachable_etcd_is_named_with_a_remedy() {
    let ports = [Port::reserve(), Port::reserve()];
    let etcd = client(&[&ports[0], &ports[1]], "a", &Options::default()).unwrap();
    let Err(SharedError::Unavailable(message)) = etcd.check().await else {
        panic!("nothing listens");
    };
    let [one, other] = ports.map(|port| port.number);
    let cause = format!("etcd at 127.0.0.1:{one}, 127.0.0.1:{other} is unreachable: ");
    assert!(message.starts_with(&cause), "{message}");
    assert!(message.contains("; check that etcd runs"), "{message}");
}

#[tokio::test]
async fn a_web_server_is_not_taken_for_etcd() {
    let port = Port::reserve();
    let listener = TcpListener::bind(("127.0.0.1", port.number)).unwrap();
    let server = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        stream
            .write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n")
            .unwrap();
    });
    let etcd = client(&[&port], "a", &Options::default()).unwrap();
    assert_closed(etcd.check().await, "use its client port");
    server.join().unwrap();
}

#[test]
fn plain_connections_are_only_for_loopback() {
    // `new` does not connect.
    let location = "etcd://127.0.0.1:1,etcd.invalid:2379/a".parse().unwrap();
    let outcome = Etcd::new(&location, &Options::default()).map(drop);
    assert_rejected(outcome, &["etcd.invalid:2379", "requires TLS"]);
    let options = Options {
        ca: Some("ca.pem".into()),
        ..Options::default()
    };
    assert_rejected(Etcd::new(&location, &options).map(drop), &["incomplete"]);
}

#[tokio::test]
async fn nothing_is_written_to_a_member_of_another_cluster() {
    if skip_without("etcd") {
        return;
    }
    let (own, foreign) = (Cluster::start(1, &[]).await, Cluster::start(1, &[]).await);
    let etcd = client(
        &[&own.ports[0], &foreign.ports[0]],
        "a",
        &Options::default(),
    )
    .unwrap();
    assert_rejected(etcd.check().await, &["belongs to another etcd cluster"]);
    write(&etcd, &[put("x", "1")]).await;

    own.signal(0, rustix::process::Signal::STOP);
    for _ in 0..2 {
        assert!(try_write(&etcd, &[put("x", "2")]).await.is_err());
    }
    let page = foreign.client(&[0], "a").confirm(&[b"x"]).await.unwrap();
    assert_eq!(page.rows, []);
}

#[tokio::test]
async fn low_request_limits_are_found_by_the_check() {
    if skip_without("etcd") {
        return;
    }
    for (flags, remedy) in [
        (&[][..], "--max-txn-ops=512"),
        (
            &["--max-txn-ops=512", "--max-request-bytes=1000000"],
            "--max-request-bytes=",
        ),
    ] {
        let cluster = Cluster::spawn(1, "http", flags);
        let etcd = cluster.client(&[0], "a");
        eventually(async || etcd.confirm(&[]).await).await;
        assert_rejected(etcd.check().await, &[remedy]);
    }
}

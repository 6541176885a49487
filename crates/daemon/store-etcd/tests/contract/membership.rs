//! Members that are replaced, or that advertise addresses which lead nowhere.

use rustix::process::Signal;
use strongroom_health::Condition::{EtcdEndpointOutdated, EtcdMemberUnreachable};
use strongroom_store::{SharedError, SharedStore};
use strongroom_store_etcd::{Options, forget_members};

use crate::cluster::{Cluster, Port, client};
use crate::skip::skip_without;
use crate::{assert_rejected, eventually, finds, next, put, write};

/// Without it, etcd waits five seconds before it removes a member.
const HASTY: &[&str] = &["--strict-reconfig-check=false"];

#[tokio::test]
async fn replaced_members_are_followed_and_remembered() {
    if skip_without("etcd") || skip_without("etcdctl") {
        return;
    }
    let (mut cluster, folder) = (Cluster::start(1, HASTY).await, tempfile::tempdir().unwrap());
    let options = Options {
        folder: Some(folder.path().to_owned()),
        has_endpoints: true,
        ..Options::default()
    };
    let start = |cluster: &Cluster| client(&[&cluster.ports[0]], "a", &options).unwrap();
    let etcd = start(&cluster);
    etcd.start_survey();
    let first = write(&etcd, &[put("x", "1")]).await;

    cluster.grow(HASTY).await;
    let [old, new] = [0, 1].map(|member| format!("127.0.0.1:{}", cluster.ports[member].number));
    let recorded = format!("etcd://{old}/a");
    eventually(async || {
        let remembered = start(&cluster).current_address(&recorded);
        match remembered.contains(&new) {
            true => Ok(()),
            false => Err(SharedError::Unavailable(remembered)),
        }
    })
    .await;
    cluster.remove_first();
    let found = finds(&etcd, &[(EtcdEndpointOutdated, old.as_str())]).await;
    assert!(found[0].next_step.contains(&new), "{found:?}");
    assert_eq!(etcd.current_address(&recorded), format!("etcd://{new}/a"));
    eventually(async || etcd.confirm(&[]).await).await;
    let second = write(&etcd, &[put("x", "2")]).await;
    drop(etcd);

    let mut feed = start(&cluster).watch(first);
    assert_eq!(next(&mut *feed).await.unwrap().revision, second);
    forget_members(folder.path()).unwrap();
    assert!(start(&cluster).confirm(&[]).await.is_err());
}

#[tokio::test]
async fn another_cluster_at_an_outdated_address_is_refused_after_a_restart() {
    if skip_without("etcd") {
        return;
    }
    let (own, foreign) = (Cluster::start(1, &[]).await, Cluster::start(1, &[]).await);
    let folder = tempfile::tempdir().unwrap();
    let options = Options {
        folder: Some(folder.path().to_owned()),
        has_endpoints: true,
        ..Options::default()
    };
    let start = || client(&[&own.ports[0], &foreign.ports[0]], "a", &options).unwrap();
    let etcd = start();
    etcd.start_survey();
    let port = foreign.ports[0].number.to_string();
    finds(&etcd, &[(EtcdEndpointOutdated, port.as_str())]).await;
    drop(etcd);

    own.signal(0, Signal::STOP);
    let expected = ["belongs to another etcd cluster", "etcd.members"];
    assert_rejected(start().confirm(&[]).await, &expected);
}

#[tokio::test]
async fn advertised_addresses_that_lead_nowhere_are_neither_used_nor_reported_behind_a_proxy() {
    if skip_without("etcd") {
        return;
    }
    let (nowhere, closed) = (Port::reserve(), Port::reserve());
    let advertised = format!(
        "--advertise-client-urls=http://127.0.0.1:{}",
        nowhere.number
    );
    let cluster = Cluster::start(2, &[advertised.as_str()]).await;
    let etcd = client(&[&cluster.ports[0], &closed], "a", &Options::default()).unwrap();
    etcd.start_survey();
    let port = closed.number.to_string();
    finds(&etcd, &[(EtcdMemberUnreachable, port.as_str())]).await;
    let recorded = "etcd://127.0.0.1:1/a";
    assert_eq!(etcd.current_address(recorded), recorded);
    write(&etcd, &[put("x", "1")]).await;
}

//! Several nodes as one service.

mod bench;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use strongroom_audit::Record;
use strongroom_core::audit::log::{content, segments};
use strongroom_core::domain::{DomainError, SEAL_FILE};
use strongroom_core::storage::repository::Changes;
use strongroom_core::timers;
use strongroom_store::Commit;

use crate::protocol::forwarding::is_for_leader;
use crate::services::operations;
use bench::{Cluster, Node, until};

/// Returns the records of a node's audit log by request ID.
async fn audited(node: &Node) -> BTreeMap<String, Record> {
    let core = node.server.core().unwrap();
    timers::settle(&core).await.unwrap();
    let files = segments(core.audit.folder()).unwrap().into_iter();
    let frames = files.flat_map(|(_, path)| content::frames(&path).unwrap());
    let records = frames.filter_map(|frame| Record::decode(&frame.ok()?.payload).ok());
    records.map(|it| (it.request_id.clone(), it)).collect()
}

/// Creates a key, and returns an input that names it and an input that encrypts under it.
async fn new_key(cluster: &Cluster, node: usize) -> (Value, Value) {
    let created = cluster.kms(node, "CreateKey", json!({})).await.unwrap();
    let id = &created["KeyMetadata"]["KeyId"];
    (
        json!({"KeyId": id}),
        json!({"KeyId": id, "Plaintext": "AA=="}),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_commits_outside_the_leader() {
    let cluster = Cluster::of(2).await;
    let mut sent = Vec::new();
    for op in operations() {
        let reply = cluster.send(1, op.service, op.name, &json!({})).await;
        sent.extend(reply.map(|reply| (op, reply.request_id)));
    }
    let logs = [
        audited(&cluster.nodes[0]).await,
        audited(&cluster.nodes[1]).await,
    ];
    let mut unaudited = Vec::new();
    for (op, request_id) in &sent {
        let (leader, follower) = (logs[0].get(request_id), logs[1].get(request_id));
        let (here, elsewhere) = match is_for_leader(op) {
            true => (leader, follower),
            false => (follower, leader),
        };
        assert!(elsewhere.is_none(), "{}", op.name);
        match here {
            Some(record) => assert_eq!(record.source_address, "192.0.2.7", "{}", op.name),
            None => unaudited.push(op.name),
        }
    }
    // Without an identity token, this call has no known caller, and is not audited.
    assert_eq!(unaudited, ["AssumeRoleWithWebIdentity"]);
    let follower = cluster.nodes[1].server.core().unwrap();
    let changes = Changes::default().put_outbox(&"0".repeat(36), b"");
    assert!(
        follower
            .records
            .commit(changes)
            .await
            .unwrap_err()
            .is_not_leader()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_holds_on_every_node_when_it_returns() {
    let cluster = Cluster::of(3).await;
    let (key, encrypt) = new_key(&cluster, 1).await;
    for round in 0..6 {
        for (change, expected) in [
            ("DisableKey", Some("DisabledException")),
            ("EnableKey", None),
        ] {
            cluster.kms(round % 3, change, key.clone()).await.unwrap();
            for node in [2, 1, 0] {
                let refusal = cluster.kms(node, "Encrypt", encrypt.clone()).await.err();
                assert_eq!(refusal.as_deref(), expected, "node {node}");
            }
        }
    }
    // A read that creates a key is repeated on the leader.
    let managed = json!({"KeyId": "alias/aws/ebs"});
    let made = cluster.kms(2, "DescribeKey", managed).await.unwrap();
    let input = json!({"KeyId": made["KeyMetadata"]["KeyId"]});
    assert_eq!(cluster.kms(1, "DescribeKey", input).await.unwrap(), made);
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_cannot_hide_a_revocation_or_a_removal_from_a_node() {
    let cluster = Cluster::of(3).await;
    let (key, encrypt) = new_key(&cluster, 0).await;
    for node in [1, 2] {
        cluster.kms(node, "Encrypt", encrypt.clone()).await.unwrap();
        cluster.nodes[node].view.fork().await;
    }
    let leader = cluster.nodes[0].nodes();
    let (disabled, removed) = tokio::join!(
        cluster.kms(0, "DisableKey", key),
        leader.remove("n3", 1, Commit::default())
    );
    assert!(disabled.is_ok() && removed.is_ok());
    for node in [1, 2] {
        let refusal = cluster.kms(node, "Encrypt", encrypt.clone()).await;
        assert_eq!(refusal.unwrap_err(), "ServiceUnavailableException");
        let problem = cluster.nodes[node].nodes().status().problem.unwrap();
        assert!(
            problem.contains("n1 has changes that etcd lacks"),
            "{problem}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn another_node_takes_over_from_a_leader_that_dies() {
    let cluster = Cluster::of(3).await;
    let (key, encrypt) = new_key(&cluster, 0).await;
    cluster.nodes[0].nodes().stop();
    until(|| cluster.nodes[1].nodes().leader() != Some(1)).await;
    cluster.kms(1, "DisableKey", key).await.unwrap();
    let refusal = cluster.kms(2, "Encrypt", encrypt).await;
    assert_eq!(refusal.unwrap_err(), "DisabledException");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_starting_node_does_not_trust_etcd_alone() {
    let cluster = Cluster::of(2).await;
    let returning = &cluster.nodes[1];
    cluster.nodes[0].nodes().stop();
    returning.server.reopen_records().await;
    let nodes = returning.nodes();
    until(|| {
        nodes
            .status()
            .problem
            .is_some_and(|it| it.contains("do not respond: n1"))
    })
    .await;
    assert!(!nodes.check_lease() && nodes.leader() == Some(1));
    assert!(nodes.resume_alone());
    until(|| nodes.lead().is_some()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_nobody_reaches_steps_down() {
    let cluster = Cluster::of(3).await;
    let (key, _) = new_key(&cluster, 0).await;
    cluster.nodes[0].relay.abort();
    until(|| cluster.nodes[1].nodes().leader() != Some(1)).await;
    cluster.kms(1, "DisableKey", key).await.unwrap();
    let former = cluster.nodes[0].server.core().unwrap();
    until(|| !former.is_current()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invitation_admits_one_node() {
    let cluster = Cluster::of(1).await;
    let file = cluster.invite().await;
    let first = cluster.join(file.clone()).await;
    first.nodes().wait_until_serving().await.unwrap();
    let second = cluster.join(file).await;
    let refusal = second.nodes().wait_until_serving().await.unwrap_err();
    assert!(refusal.contains("already used"), "{refusal}");
    assert!(first.nodes().check_lease());
}

#[tokio::test(flavor = "multi_thread")]
async fn domain_keys_change_on_all_nodes_or_on_none() {
    let cluster = Cluster::of(3).await;
    let (_, encrypt) = new_key(&cluster, 0).await;
    let sealed = cluster.kms(1, "Encrypt", encrypt).await.unwrap();
    let decrypt = json!({"CiphertextBlob": sealed["CiphertextBlob"]});
    let seal = |node: &Node| std::fs::read(node.server.folder().path().join(SEAL_FILE)).unwrap();
    let leader = &cluster.nodes[0].server;
    assert_eq!(leader.rotate_domain().await.unwrap().left, 0);
    leader.retire_epoch(1).await.unwrap();
    let rotated = seal(&cluster.nodes[0]);
    for (number, node) in cluster.nodes.iter().enumerate() {
        assert_eq!(
            node.server.key_process_status().await.unwrap().epochs.0,
            [2]
        );
        cluster
            .kms(number, "Decrypt", decrypt.clone())
            .await
            .unwrap();
    }
    cluster.nodes[2].server.close().await;
    assert!(matches!(
        leader.rotate_domain().await,
        Err(DomainError::Nodes(_))
    ));
    assert!(cluster.nodes.iter().all(|node| seal(node) == rotated));
}

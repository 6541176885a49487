use serde_json::{Value, json};
use strongroom_core::identity::Caller;
use strongroom_service_cloudhsm::inventory::LastUse;
use strongroom_service_cloudhsm::records::HsmGapRecord;

use super::*;
use crate::SERVICE;
use crate::workbench::Bench;

const REGION: &str = "us-east-1";

fn key(last_used: Option<i64>) -> Key {
    Key {
        handle: 7,
        label: "release".into(),
        class: "private-key",
        key_type: "ec".into(),
        owner: "alice".into(),
        sharers: Vec::new(),
        use_quorum: 0,
        management_quorum: 2,
        is_extractable: false,
        last_use: last_used.map(|time| LastUse {
            time: UnixMillis(time),
            user: "alice".into(),
            kind: "sign".into(),
        }),
    }
}

#[test]
fn a_key_is_unused_only_since_the_record_is_complete() {
    // The start of the recording, the ends of the gaps, the restore, the last use, and the result.
    for (since, ends, restored, last_used, expected) in [
        (None, vec![], None, None, None),
        (None, vec![], Some(5), Some(3), None),
        (Some(10), vec![], None, None, Some(10)),
        (Some(10), vec![], Some(5), None, Some(10)),
        (Some(10), vec![], None, Some(20), Some(20)),
        (Some(10), vec![40, 30], None, None, Some(40)),
        (Some(10), vec![30], None, Some(20), Some(30)),
        (Some(10), vec![30], None, Some(35), Some(35)),
        (Some(10), vec![30], Some(50), Some(35), Some(50)),
    ] {
        let gaps = ends.iter().map(|end| HsmGapRecord {
            hsm: "hsm-a".into(),
            from: UnixMillis(15).into(),
            until: UnixMillis(*end).into(),
            cause: "hsm-killed".into(),
        });
        let recorded = Coverage {
            since: since.map(UnixMillis),
            until: Some(UnixMillis(60)),
            gaps: gaps.collect(),
        };
        let coverage = describe_coverage(recorded, restored.map(UnixMillis));
        assert_eq!(coverage.complete_until, Some(EventTime(UnixMillis(60))));
        let unused_since = describe_key(key(last_used), &coverage).unused_since;
        assert_eq!(
            unused_since.map(|time| time.0),
            expected.map(UnixMillis),
            "{since:?} {ends:?} {restored:?} {last_used:?}"
        );
    }
}

/// Creates a cluster without HSMs, and returns its ID and ARN.
async fn new_cluster(bench: &Bench) -> (String, String) {
    let root = bench.root();
    let input = json!({"HsmType": "hsm2m.medium", "SubnetIds": ["subnet-0123abcd"]});
    let created = bench.json_with(&root, REGION, &cloudhsm::SERVICE, "CreateCluster", &input);
    let created = created.await.unwrap();
    let id = created["Cluster"]["ClusterId"].as_str().unwrap();
    let arn = format!("arn:aws:cloudhsm:{REGION}:{}:cluster/{id}", root.account);
    (id.to_owned(), arn)
}

async fn report(bench: &Bench, caller: &Caller) -> Value {
    let (mut input, mut content) = (json!({"Format": "json"}), String::new());
    while content.is_empty() || input["Marker"].is_string() {
        let page = bench.json_with(caller, REGION, &SERVICE, "GetKeyReport", &input);
        let page = page.await.unwrap();
        content.push_str(page["Content"].as_str().unwrap());
        input["Marker"] = page["NextMarker"].clone();
    }
    serde_json::from_str(&content).unwrap()
}

#[tokio::test]
async fn the_list_the_report_and_the_console_need_the_action_on_the_cluster() {
    let bench = Bench::new().await;
    let (allowed, other) = (new_cluster(&bench).await, new_cluster(&bench).await);
    let statements = json!([
        {"Effect": "Allow", "Action": ["cloudhsm:*", "kms:ListKeys"], "Resource": "*"},
        {"Effect": "Allow", "Action": ACTION, "Resource": allowed.1},
    ]);
    let caller = bench.user_with("auditor", statements).await;
    let report = report(&bench, &caller).await;
    assert_eq!(report["hsm_clusters"].as_array().unwrap().len(), 1);
    assert_eq!(report["hsm_clusters"][0]["arn"], allowed.1);
    for ((id, arn), exception, denied, omission) in [
        (
            &allowed,
            "CloudHsmServiceException",
            json!([]),
            "cannot be listed, because none of its HSMs is serving",
        ),
        (
            &other,
            "AccessDeniedException",
            json!([ACTION]),
            "are not checked without strongroom:ListHsmKeys",
        ),
    ] {
        let input = json!({"ClusterId": id});
        let listed = bench.json_with(&caller, REGION, &SERVICE, "ListHsmKeys", &input);
        assert_eq!(listed.await.unwrap_err().exception.name(), exception);
        let input = json!({"Resource": arn, "Actions": [ACTION]});
        let own = bench.json_with(&caller, REGION, &SERVICE, "DescribeOwnAccess", &input);
        assert_eq!(own.await.unwrap()["DeniedActions"], denied);
        let omissions = report["omissions"].to_string();
        assert!(
            omissions.contains(&format!("{id} {omission}")),
            "{omissions}"
        );
    }
}

#[tokio::test]
async fn the_report_shows_protections_only_to_a_caller_who_may_list_them() {
    const OMISSION: &str = "are not checked without strongroom:ListProtectedResources";
    for (section, other) in [("keys", "hsm_clusters"), ("hsm_clusters", "keys")] {
        let bench = Bench::new().await;
        let key = bench.call("CreateKey", &json!({})).await.unwrap();
        let (cluster, _) = new_cluster(&bench).await;
        let id = match section {
            "keys" => key["KeyMetadata"]["KeyId"].as_str().unwrap(),
            _ => cluster.as_str(),
        };
        bench.protect(id).await;
        let whole = report(&bench, &bench.root()).await;
        assert_eq!(whole[section][0]["protected"], true);
        assert_eq!(whole[other][0]["protected"], false);
        assert!(!whole["omissions"].to_string().contains(OMISSION));

        let statements = json!([{"Effect": "Allow", "Action": ["kms:*", ACTION], "Resource": "*"}]);
        let caller = bench.user_with("auditor", statements).await;
        let partial = report(&bench, &caller).await;
        for name in [section, other] {
            assert_eq!(partial[name][0].get("protected"), Some(&Value::Null));
        }
        assert!(partial["omissions"].to_string().contains(OMISSION));
    }
}

use std::future::ready;
use std::sync::Arc;

use serde_json::{Value, json};
use strongroom_core::threads::unbroken::RunToCompletion;
use strongroom_workbench::queues::fill;
use tokio::sync::oneshot;

use crate::workbench::Bench;

#[tokio::test]
async fn a_queued_rsa_key_is_not_created_after_its_client_disconnects() {
    let bench = Arc::new(Bench::new().await);
    let turns = fill(&bench.core.queues.rsa_generation);
    let (told, is_told) = oneshot::channel();
    let calling = Arc::clone(&bench);
    let mut call = RunToCompletion::new(async move {
        let input = json!({"KeySpec": "RSA_2048", "KeyUsage": "SIGN_VERIFY"});
        told.send(calling.call("CreateKey", &input).await).unwrap();
    });
    tokio::select! {
        biased;
        _ = &mut call => unreachable!("others are before it"),
        () = ready(()) => {}
    }
    // Drop the call, as when a client times out and disconnects before it retries.
    drop(call);
    drop(turns);
    assert_eq!(is_told.await, Ok(Err("ThrottlingException")));
    let listed = bench.call("ListKeys", &json!({})).await.unwrap();
    assert_eq!(listed["Keys"], json!([]));
}

#[tokio::test]
async fn a_marker_is_valid_only_for_the_same_resource_owners() {
    let bench = Bench::new().await;
    for _ in 0..3 {
        bench.call("CreateKey", &json!({})).await.unwrap();
    }
    let (own, foreign) = ("SELF", "OTHER_ACCOUNTS_VIA_RAM");
    let list = async |owners: &Value, marker: &Value| {
        let mut input = json!({"Limit": 1});
        for (member, value) in [("ResourceOwners", owners), ("Marker", marker)] {
            if !value.is_null() {
                input[member] = value.clone();
            }
        }
        bench.call("ListKeys", &input).await
    };
    let (nobody, alone) = (Value::Null, json!([own]));
    let (both, other) = (json!([own, foreign]), json!([foreign]));
    let invalid = Err("InvalidMarkerException");
    for (owners, same, others) in [
        (&nobody, [&nobody, &alone], [&both, &other]),
        (&alone, [&alone, &nobody], [&both, &other]),
        (&both, [&both, &json!([foreign, own])], [&nobody, &alone]),
        (&both, [&both, &both], [&other, &alone]),
    ] {
        let page = list(owners, &Value::Null).await.unwrap();
        let marker = &page["NextMarker"];
        assert!(marker.is_string(), "{owners}");
        for same in same {
            let next = list(same, marker).await.unwrap();
            assert_eq!(next["Keys"].as_array().unwrap().len(), 1);
            assert_ne!(next["Keys"], page["Keys"], "{owners} {same}");
        }
        for others in others {
            assert_eq!(list(others, marker).await, invalid, "{owners} {others}");
        }
    }
}

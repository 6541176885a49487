use std::future::ready;
use std::pin::{Pin, pin};

use serde_json::json;
use strongroom_core::threads::queue::{Party, Queue, QueueTurn};

use crate::workbench::Bench;

async fn poll_once<F: Future>(future: Pin<&mut F>) -> Option<F::Output> {
    tokio::select! {
        biased;
        output = future => Some(output),
        () = ready(()) => None,
    }
}

/// Takes every turn of `queue`, each for another account.
async fn occupy(queue: &Queue) -> Vec<QueueTurn> {
    let mut turns = Vec::new();
    loop {
        let party = Party::Account(format!("9{:011}", turns.len()).parse().unwrap());
        match poll_once(pin!(queue.turn_of(party, None))).await {
            Some(turn) => turns.push(turn.unwrap()),
            None => return turns,
        }
    }
}

#[tokio::test]
async fn a_revocation_passes_full_queues_and_stops_a_waiting_signature() {
    let bench = Bench::new().await;
    let input = json!({"KeySpec": "ML_DSA_44", "KeyUsage": "SIGN_VERIFY"});
    let made = bench.call("CreateKey", &input).await.unwrap();
    let (key, queues) = (&made["KeyMetadata"]["KeyId"], &bench.kms.queues);
    let mut turns = occupy(&queues.private_keys).await;
    let input = json!({"KeyId": key, "Message": "AA==", "SigningAlgorithm": "ML_DSA_SHAKE_256"});
    let mut signing = pin!(bench.call("Sign", &input));
    assert!(poll_once(signing.as_mut()).await.is_none());
    for queue in [queues.workers.here(), &queues.changes, &queues.commits] {
        turns.extend(occupy(queue).await);
    }
    bench
        .call("DisableKey", &json!({"KeyId": key}))
        .await
        .unwrap();
    drop(turns);
    assert_eq!(signing.await, Err("DisabledException"));
}

#[tokio::test]
async fn import_parameters_are_refused_if_deletion_was_scheduled_during_the_wait() {
    let bench = Bench::new().await;
    let input = json!({"Origin": "EXTERNAL"});
    let made = bench.call("CreateKey", &input).await.unwrap();
    let key = &made["KeyMetadata"]["KeyId"];
    let turns = occupy(&bench.kms.queues.rsa_generation).await;
    let input = json!({"KeyId": key, "WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"});
    let mut asking = pin!(bench.call("GetParametersForImport", &input));
    assert!(poll_once(asking.as_mut()).await.is_none());
    let deletion = json!({"KeyId": key});
    bench.call("ScheduleKeyDeletion", &deletion).await.unwrap();
    drop(turns);
    assert_eq!(asking.await, Err("KMSInvalidStateException"));
}

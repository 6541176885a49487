use std::future::ready;
use std::pin::pin;

use serde_json::{Value, json};
use strongroom_aws::error::{KmsException, Refusal};
use strongroom_workbench::queues::fill;

use crate::workbench::Bench;

async fn pair(bench: &Bench, region: &str, spec: &str) -> Result<Value, Refusal> {
    let create = bench.prepare(region, "CreateKey", &json!({}));
    let made = bench.answer(&create).await.unwrap();
    let input = json!({"KeyId": made["KeyMetadata"]["KeyId"], "KeyPairSpec": spec});
    let call = bench.prepare(region, "GenerateDataKeyPair", &input);
    bench.answer(&call).await
}

#[tokio::test(flavor = "multi_thread")]
async fn sm2_key_pairs_are_offered_only_in_china_regions() {
    let bench = Bench::new().await;
    let made = pair(&bench, "cn-north-1", "SM2").await.unwrap();
    assert_eq!(made["KeyPairSpec"], json!("SM2"));
    let refused = pair(&bench, "us-east-1", "SM2").await.unwrap_err();
    assert_eq!(refused.exception, KmsException::UnsupportedOperation.into());
    assert_eq!(
        refused.message.as_deref(),
        Some("KeyPairSpec SM2 is not supported in Region us-east-1.")
    );
}

#[tokio::test]
async fn a_call_that_waited_for_a_key_pair_is_authorized_again() {
    let bench = Bench::new().await;
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    let key = &made["KeyMetadata"]["KeyId"];
    let turns = fill(&bench.core.queues.rsa_generation);
    let input = json!({"KeyId": key, "KeyPairSpec": "RSA_2048"});
    let mut pair = pin!(bench.call("GenerateDataKeyPair", &input));
    tokio::select! {
        biased;
        _ = &mut pair => unreachable!("others are before it"),
        () = ready(()) => {}
    }
    let disabled = bench.call("DisableKey", &json!({"KeyId": key})).await;
    disabled.unwrap();
    drop(turns);
    assert_eq!(pair.await, Err("DisabledException"));
}

use serde_json::{Value, json};

use crate::workbench::Bench;

/// Checks what `operation` is refused with.
async fn check(bench: &Bench, operation: &str, input: &Value, exception: &str, text: &str) {
    let refusal = bench.call_in("us-east-1", operation, input).await;
    let refusal = refusal.unwrap_err();
    assert_eq!(refusal.exception.name(), exception, "{input}");
    assert_eq!(refusal.message.as_deref(), Some(text), "{input}");
}

#[tokio::test]
async fn cancelling_a_deletion_requires_a_key_that_is_pending_deletion() {
    let bench = Bench::new().await;
    for (asked, rest) in [
        (json!({}), "is not pending deletion."),
        (
            json!({"MultiRegion": true}),
            "is not pending deletion (or pending replica deletion).",
        ),
    ] {
        let made = bench.call("CreateKey", &asked).await.unwrap();
        let key = made["KeyMetadata"]["Arn"].as_str().unwrap();
        let (input, text) = (json!({"KeyId": key}), format!("{key} {rest}"));
        let exception = "KMSInvalidStateException";
        check(&bench, "CancelKeyDeletion", &input, exception, &text).await;
        bench.call("DisableKey", &input).await.unwrap();
        check(&bench, "CancelKeyDeletion", &input, exception, &text).await;
    }
}

#[tokio::test]
async fn the_waiting_period_is_seven_to_thirty_days() {
    let bench = Bench::new().await;
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    let key = &made["KeyMetadata"]["Arn"];
    for days in [1, 6, 31, 365] {
        let input = json!({"KeyId": key, "PendingWindowInDays": days});
        let text = "PendingWindowInDays must be between 7 and 30";
        let exception = "ValidationException";
        check(&bench, "ScheduleKeyDeletion", &input, exception, text).await;
    }
    for days in [7, 30] {
        let input = json!({"KeyId": key, "PendingWindowInDays": days});
        let answer = bench.call("ScheduleKeyDeletion", &input).await.unwrap();
        assert_eq!(answer["PendingWindowInDays"], days);
        bench
            .call("CancelKeyDeletion", &json!({"KeyId": key}))
            .await
            .unwrap();
    }
}

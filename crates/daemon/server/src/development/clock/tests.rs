use serde_json::{Value, json};

use super::super::{ControlRequest, Development};
use super::{move_ahead, show};
use crate::workbench::Bench;

/// Moves the clock of `bench`. Returns the new time, or the exception and its message.
async fn moved(bench: &Bench, input: &Value) -> Result<String, (&'static str, String)> {
    let (development, body) = (Development::default(), input.to_string());
    let request = ControlRequest {
        server: None,
        core: &bench.core,
        development: &development,
        body: body.as_bytes(),
    };
    let answer = move_ahead(&request).await.map_err(|failure| {
        let refusal = failure.refusal();
        (refusal.exception.name(), refusal.message.unwrap())
    })?;
    assert_eq!(show(&request).await.unwrap(), answer);
    let told: Value = serde_json::from_slice(&answer).unwrap();
    Ok(told["time"].as_str().unwrap().to_owned())
}

#[tokio::test]
async fn what_is_due_on_the_way_happens_at_its_time_before_the_answer() {
    let bench = Bench::new().await;
    let key = async || {
        let made = bench.call("CreateKey", &json!({})).await.unwrap();
        made["KeyMetadata"]["KeyId"].clone()
    };
    let (rotated, deleted) = (key().await, key().await);
    let plan = json!({"KeyId": rotated, "RotationPeriodInDays": 90});
    bench.call("EnableKeyRotation", &plan).await.unwrap();
    let window = json!({"KeyId": deleted, "PendingWindowInDays": 7});
    bench.call("ScheduleKeyDeletion", &window).await.unwrap();

    let time = moved(&bench, &json!({"advance": "6d"})).await;
    assert_eq!(time.as_deref(), Ok("2027-01-21T08:00:00Z"));
    let described = json!({"KeyId": deleted});
    assert!(bench.call("DescribeKey", &described).await.is_ok());
    let time = moved(&bench, &json!({"to": "2028-01-15T08:00:00+00:00"})).await;
    assert_eq!(time.as_deref(), Ok("2028-01-15T08:00:00Z"));
    let gone = bench.call("DescribeKey", &described).await;
    assert_eq!(gone, Err("NotFoundException"));

    let rotated = json!({"KeyId": rotated});
    let listed = bench.call("ListKeyRotations", &rotated).await.unwrap();
    let dates: Vec<_> = listed["Rotations"]
        .as_array()
        .unwrap()
        .iter()
        .map(|one| one["RotationDate"].as_f64().unwrap() - 1_800_000_000.0)
        .collect();
    let days = [90, 180, 270, 360].map(|days| f64::from(days * 24 * 60 * 60));
    assert_eq!(dates, days);
}

#[tokio::test]
async fn the_clock_goes_where_it_can_or_says_why_not() {
    let bench = Bench::new().await;
    let refusals = [
        (json!({"advance": "-1d"}), "\"-1d\" is not a duration"),
        (json!({"advance": "4000d"}), "at most ten years"),
        (
            json!({"to": "2026-12-31T00:00:00Z"}),
            "cannot move back: it is already 2027-01-15T08:00:00Z",
        ),
        (
            json!({"to": "tomorrow"}),
            "\"tomorrow\" is not a valid time",
        ),
        (json!({"by": "1d"}), "unknown variant `by`"),
        (json!({}), "cannot be read"),
    ];
    for (input, text) in refusals {
        let (exception, message) = moved(&bench, &input).await.unwrap_err();
        assert_eq!(exception, "ValidationException", "{input}");
        assert!(message.contains(text), "{message}");
    }
    assert_eq!(
        moved(&bench, &json!({"advance": "0s"})).await.as_deref(),
        Ok("2027-01-15T08:00:00Z")
    );
}

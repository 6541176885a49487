//! Changes of an account's approvers through the API.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_workbench::approvers::{approver, signature};

use super::{
    awaited, message, protected_key, send, send_approved, sign, submit, text_of, with_approvers,
};
use crate::workbench::Bench;

const UPDATE: &str = "strongroom:UpdateApprovers";

fn entry(name: &str, owner_of_key: &str) -> Value {
    json!({"Name": name, "PublicKey": STANDARD.encode(approver(owner_of_key).public_key)})
}

#[tokio::test]
async fn the_api_cannot_enrol_the_first_approvers() {
    let bench = Bench::new().await;
    let all = ["alice", "bob", "carol"].map(|name| entry(name, name));
    let input = json!({"Add": all, "Threshold": 2});
    assert!(message(send(&bench, UPDATE, &input).await).contains("unseal secret"));
}

#[tokio::test]
async fn approvers_that_do_not_amount_to_two_people_are_refused() {
    let bench = with_approvers().await;
    for (input, words) in [
        (json!({"Remove": ["carol"]}), "3 to 16"),
        (json!({"Remove": ["dana"]}), "not an approver"),
        (json!({"Threshold": 1}), "threshold"),
        (json!({"Threshold": 3}), "threshold"),
        (json!({"Add": [entry("dana", "alice")]}), "key of another"),
        (json!({"Add": [entry("Alice", "dana")]}), "twice"),
        (json!({"Add": [entry("dana, erin", "dana")]}), "a name must"),
        (
            json!({"Add": [{"Name": "dana", "PublicKey": "YQ=="}]}),
            "not an RSA key",
        ),
    ] {
        let message = message(send(&bench, UPDATE, &input).await);
        assert!(message.contains(words), "{input}: {message}");
    }
}

#[tokio::test]
async fn a_change_of_the_approvers_needs_their_approval_and_ends_earlier_signatures() {
    let bench = with_approvers().await;
    let deletion = json!({"KeyId": protected_key(&bench).await});
    let delete = || send(&bench, "kms:ScheduleKeyDeletion", &deletion);
    sign(&bench, &awaited(delete().await), &["bob", "carol"]).await;

    // An approval request omits binary values from its list of arguments. The text that approvers
    // sign must still depend on the new approver's public key, so that an approval for one public
    // key cannot be used for another.
    let with_key_of = |owner| json!({"Add": [entry("dana", owner)], "Remove": ["carol"]});
    let approved = awaited(send(&bench, UPDATE, &with_key_of("carol")).await);
    sign(&bench, &approved, &["alice", "bob"]).await;
    send_approved(&bench, UPDATE, &with_key_of("dana")).await;

    let id = awaited(delete().await);
    let text = text_of(&bench, &id).await;
    assert!(
        submit(&bench, &id, &signature("carol", &text))
            .await
            .is_err()
    );
    sign(&bench, &id, &["bob", "dana"]).await;
    delete().await.unwrap();
}

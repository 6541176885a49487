use serde_json::{Value, json};
use strongroom_aws::error::Refusal;
use strongroom_core::identity::Caller;
use strongroom_core::storage::records::{InlinePolicyRecord, PoliciesRecord};
use strongroom_workbench::people;

use crate::sts;
use crate::workbench::Bench;

const OWN: &str = "000000000000";
const OTHER: &str = "111122223333";

async fn user(bench: &Bench, account: &str, name: &str, statements: &Value) -> Caller {
    let document = json!({"Version": "2012-10-17", "Statement": statements});
    let policies = PoliciesRecord {
        inline: vec![InlinePolicyRecord {
            name: "own".to_owned(),
            document: document.to_string(),
        }],
        ..PoliciesRecord::default()
    };
    let id = format!("AIDA{name:A<17}").to_uppercase();
    let entity = people::entity(account, "/", name, &id);
    bench.store(&people::user(entity, policies)).await;
    bench.user_of(account, name)
}

fn allow(actions: &Value) -> Value {
    json!({"Effect": "Allow", "Action": actions, "Resource": "*"})
}

/// The encoded message of a call of KMS, if it has one.
async fn denied(bench: &Bench, caller: &Caller, operation: &str, input: &Value) -> Option<String> {
    let mut call = bench.prepare("us-east-1", operation, input);
    call.caller = caller.clone();
    let _ = bench.answer(&call).await;
    call.encoded_denial()
}

async fn decode(bench: &Bench, caller: &Caller, message: &str) -> Result<Value, Refusal> {
    let parameters = [("EncodedMessage", message)];
    let operation = "DecodeAuthorizationMessage";
    let answer = bench.query_with(caller, &sts::SERVICE, operation, &parameters);
    let text = answer.await?.one("DecodedMessage").replace("&quot;", "\"");
    Ok(serde_json::from_str(&text).unwrap())
}

fn name_of<T>(answer: Result<T, Refusal>) -> &'static str {
    answer.err().map_or("", |refusal| refusal.query().0.name())
}

/// As AWS writes it for EC2.
#[tokio::test]
async fn a_denial_is_told_to_those_who_may_decode_it() {
    let bench = Bench::new().await;
    let deny = json!({"Sid": "NotHere", "Effect": "Deny", "Action": ["kms:CreateKey", "kms:Tag*"],
        "Resource": "*", "Condition": {"StringEquals": {"aws:RequestedRegion": ["us-east-1", "eu-west-1"]}}});
    let statements = json!([allow(&json!("kms:*")), deny]);
    let dave = user(&bench, OWN, "dave", &statements).await;
    let may = allow(&json!("sts:DecodeAuthorizationMessage"));
    let reader = user(&bench, OWN, "reader", &json!([may])).await;
    let stranger = user(&bench, OTHER, "stranger", &json!([may])).await;

    let tags = json!({"Tags": [{"TagKey": "team", "TagValue": "red"}]});
    let message = denied(&bench, &dave, "CreateKey", &tags).await.unwrap();
    let told = decode(&bench, &reader, &message).await.unwrap();
    let items = |values: &[&str]| {
        let values: Vec<Value> = values.iter().map(|value| json!({"value": value})).collect();
        json!({ "items": values })
    };
    let statement = json!({
        "statementId": "NotHere",
        "effect": "DENY",
        "principals": items(&[&dave.user_id]),
        "principalGroups": items(&[]),
        "actions": items(&["kms:CreateKey", "kms:Tag*"]),
        "resources": items(&["*"]),
        "conditions": {"items": [
            {"key": "aws:RequestedRegion", "values": items(&["us-east-1", "eu-west-1"])}
        ]},
    });
    assert_eq!(
        (&told["allowed"], &told["explicitDeny"]),
        (&json!(false), &json!(true))
    );
    assert_eq!(told["matchedStatements"], json!({"items": [statement]}));
    assert_eq!(told["failures"], items(&[]));
    let context = &told["context"];
    let principal = json!({"id": dave.user_id, "name": "dave", "arn": dave.arn});
    assert_eq!(context["principal"], principal);
    assert_eq!(context["action"], "kms:CreateKey");
    assert_eq!(context["resource"], "*");
    let conditions = context["conditions"]["items"].as_array().unwrap();
    for (key, value) in [
        ("aws:RequestedRegion", "us-east-1"),
        ("aws:username", "dave"),
        ("aws:RequestTag/team", "red"),
        ("kms:CallerAccount", OWN),
    ] {
        let one = json!({"key": key, "values": items(&[value])});
        assert!(conditions.contains(&one), "{key}: {conditions:?}");
    }

    let (altered, _) = message.split_at(message.len() - 4);
    for (caller, message, expected) in [
        (&dave, message.as_str(), "AccessDenied"),
        (
            &stranger,
            message.as_str(),
            "InvalidAuthorizationMessageException",
        ),
        (&reader, altered, "InvalidAuthorizationMessageException"),
        (&reader, "AAAA", "InvalidAuthorizationMessageException"),
        (
            &reader,
            "no message",
            "InvalidAuthorizationMessageException",
        ),
        (&bench.root(), message.as_str(), ""),
    ] {
        let answer = decode(&bench, caller, message).await;
        assert_eq!(name_of(answer), expected, "{}", caller.arn);
    }
}

/// Whether there is a message, and how long it is, tells nothing that the text of the refusal does not.
#[tokio::test]
async fn messages_tell_the_caller_nothing() {
    let bench = Bench::new().await;
    let long = "x".repeat(1500);
    let deny = json!({"Effect": "Deny", "Action": "kms:ListKeys", "Resource": "*",
        "Condition": {"StringNotEquals": {"aws:username": long}}});
    let may = allow(&json!(["kms:ListKeys", "kms:GenerateRandom"]));
    let dave = user(&bench, OWN, "dave", &json!([may, deny])).await;
    let key = bench.call("CreateKey", &json!({})).await.unwrap();
    let key = &key["KeyMetadata"]["Arn"];
    let reader = bench.root();
    let mut lengths = Vec::new();
    for (operation, input, is_explicit) in [
        ("ListKeys", json!({}), true),
        ("CreateKey", json!({}), false),
        ("DescribeKey", json!({"KeyId": key}), false),
    ] {
        let message = denied(&bench, &dave, operation, &input).await.unwrap();
        let told = decode(&bench, &reader, &message).await.unwrap();
        assert_eq!(told["explicitDeny"], json!(is_explicit), "{operation}");
        assert_eq!(told["context"]["principal"]["name"], "dave");
        lengths.push(message.len());
    }
    assert!(lengths.iter().all(|length| *length == lengths[0]));
    assert!(lengths[0] < 2500, "{lengths:?}");

    let random = json!({"NumberOfBytes": 1});
    let allowed = denied(&bench, &dave, "GenerateRandom", &random).await;
    assert_eq!(allowed, None);
    let stranger = user(&bench, OTHER, "stranger", &json!([allow(&json!("*"))])).await;
    let absent = format!("arn:aws:kms:us-east-1:{OWN}:key/1234abcd-12ab-34cd-56ef-1234567890ab");
    for key in [key.as_str().unwrap(), &absent] {
        let input = json!({"KeyId": key, "Plaintext": "QQ=="});
        let unseen = denied(&bench, &stranger, "Encrypt", &input).await;
        assert_eq!(unseen, None, "{key}");
    }
}

use serde_json::{Value, json};

use crate::workbench::Bench;

/// Returns the exception and message with which CreateAlias and UpdateAlias refuse the account's
/// root when it asks to point `name` at `target`.
async fn ends(bench: &Bench, name: &str, target: &Value) -> [(&'static str, String); 2] {
    let input = json!({"AliasName": name, "TargetKeyId": target});
    let end = async |operation| {
        let refusal = bench.call_in("us-east-1", operation, &input).await;
        let refusal = refusal.unwrap_err();
        let text = refusal.message.unwrap_or_default();
        (refusal.exception.name(), text)
    };
    [end("CreateAlias").await, end("UpdateAlias").await]
}

#[tokio::test]
async fn the_reserved_alias_prefix_is_refused_after_authorization() {
    let bench = Bench::new().await;
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    let own = &made["KeyMetadata"]["Arn"];
    let managed = json!({"KeyId": "alias/aws/sqs"});
    let managed = bench.call("DescribeKey", &managed).await.unwrap();
    let managed = &managed["KeyMetadata"]["Arn"];
    let absent = "arn:aws:kms:us-east-1:000000000000:key/00000000-0000-4000-8000-000000000000";
    for name in ["alias/aws/x", "alias/aws/sqs"] {
        let text = "The alias name for a customer managed CMK cannot begin with alias/aws/.";
        for (exception, found) in ends(&bench, name, own).await {
            assert_eq!((exception, &*found), ("NotAuthorizedException", text));
        }
        for (exception, found) in ends(&bench, name, managed).await {
            assert_eq!(exception, "AccessDeniedException");
            assert!(found.contains(managed.as_str().unwrap()), "{found}");
        }
        for (exception, found) in ends(&bench, name, &json!(absent)).await {
            assert_eq!(exception, "NotFoundException");
            assert_eq!(found, format!("Key '{absent}' does not exist"));
        }
    }
}

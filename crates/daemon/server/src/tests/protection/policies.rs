//! Which new policies of a protected key take effect at once.

use serde_json::{Value, json};
use strongroom_service_iam as iam;

use super::{ROOT, awaited, new_key, protect, send, text_of, with_approvers};

fn statement(effect: &str, principal: &str, action: Value) -> Value {
    json!({"Effect": effect, "Principal": {"AWS": principal}, "Action": action, "Resource": "*"})
}

fn policy(statements: &[&Value]) -> String {
    json!({"Version": "2012-10-17", "Statement": statements}).to_string()
}

#[tokio::test]
async fn only_an_added_deny_of_use_needs_no_approval() {
    let bench = with_approvers().await;
    let owner = statement("Allow", ROOT, json!("kms:*"));
    let reader = statement("Allow", "111122223333", json!("kms:Decrypt"));
    let deny = |action| statement("Deny", "*", action);
    let signing = deny(json!("kms:Sign"));
    let mut conditional = signing.clone();
    conditional["Condition"] = json!({"Bool": {"aws:SecureTransport": "false"}});
    let mut inverted = deny(json!("kms:Decrypt"));
    inverted["NotAction"] = inverted.as_object_mut().unwrap().remove("Action").unwrap();
    let old = [&owner, &reader, &conditional];
    let adding = |added: Value| policy(&[&owner, &added, &reader, &conditional]);

    for (new, is_immediate) in [
        (policy(&old), true),
        (
            adding(deny(json!([
                "kms:Decrypt",
                "KMS:reencrypt*",
                "kms:Generate*"
            ]))),
            true,
        ),
        (policy(&[&owner, &reader, &signing]), true),
        (adding(deny(json!("*"))), false),
        (adding(deny(json!("kms:De*"))), false),
        (
            adding(deny(json!(["kms:Decrypt", "kms:putkeypolic?"]))),
            false,
        ),
        (adding(deny(json!("kms:CancelKeyDeletion"))), false),
        (adding(deny(json!("kms:DescribeKey"))), false),
        (adding(inverted), false),
        (adding(statement("Allow", "*", json!("kms:Decrypt"))), false),
        (policy(&[&owner, &conditional]), false),
        (policy(&[&owner, &reader]), false),
        (policy(&old).replace("2012-10-17", "2008-10-17"), false),
    ] {
        let key = new_key(&bench, json!({"Policy": policy(&old)})).await;
        protect(&bench, &key).await.unwrap();
        let input = json!({"KeyId": key, "Policy": new, "BypassPolicyLockoutSafetyCheck": true});
        let result = send(&bench, "kms:PutKeyPolicy", &input).await;
        assert_eq!(result.is_ok(), is_immediate, "{new}: {result:?}");
        if !is_immediate {
            let text = text_of(&bench, &awaited(result)).await;
            assert!(
                text.contains(&format!("\nPolicy statement: {owner}\n")),
                "{text}"
            );
        }
    }
}

#[tokio::test]
async fn a_deleted_principal_does_not_delay_a_deny() {
    let bench = with_approvers().await;
    let (root, user) = (bench.root(), [("UserName", "leaver")]);
    let created = bench.query_with(&root, &iam::SERVICE, "CreateUser", &user);
    let leaver = statement("Allow", created.await.unwrap().one("Arn"), json!("kms:*"));
    let owner = statement("Allow", ROOT, json!("kms:*"));
    let key = new_key(&bench, json!({"Policy": policy(&[&owner, &leaver])})).await;
    protect(&bench, &key).await.unwrap();
    let deny = statement("Deny", "*", json!("kms:Decrypt"));
    let input = json!({"KeyId": key, "Policy": policy(&[&owner, &deny])});
    awaited(send(&bench, "kms:PutKeyPolicy", &input).await);
    let deleted = bench.query_with(&root, &iam::SERVICE, "DeleteUser", &user);
    deleted.await.unwrap();
    send(&bench, "kms:PutKeyPolicy", &input).await.unwrap();
}

//! Stops a compromised key from encrypting, with a Deny in its key policy.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use strongroom_aws::strongroom::ReplacementFindingType as Type;
use strongroom_core::access::authorize::documents::key_policy_document;
use strongroom_core::failure::{Cause, Failure, Unreadable};
use strongroom_core::request::direct::{Request, require_unchanged};
use strongroom_policy::without_deleted_principals;

use super::Replacement;
use super::documents::statements;

const SID: &str = "ReplacedKeyDoesNotEncrypt";
/// The time for calls that chose the former key just before an alias or a default changed.
const GRACE: Duration = Duration::from_secs(1);

/// The calls that the Deny covers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    /// A secret or parameter that names the key can still be written until it has moved.
    ExceptStoredValues,
    Complete,
}

/// Adds the Deny, if the key is compromised and lacks it.
pub(super) async fn apply(run: &mut Replacement<'_>, extent: Extent) -> Result<(), Failure> {
    if !run.is_compromised {
        return Ok(());
    }
    let satisfying = [extent, Extent::Complete].map(statement);
    let is_restricted =
        |policy: &Value| statements(policy).iter().any(|it| satisfying.contains(it));
    let policy = read(run)?;
    if is_restricted(&policy) {
        return Ok(());
    }
    if run.is_rehearsal {
        run.add(
            Type::Step,
            "Deny encryption under the former key, which still decrypts.",
        );
    } else if extent == Extent::ExceptStoredValues {
        tokio::time::sleep(GRACE).await;
    }
    let mut restricted = without(policy.clone());
    if let Some(Value::Array(statements)) = restricted.get_mut("Statement") {
        statements.push(statement(extent));
    }
    let is_current = || require_unchanged(read(run)? == policy);
    let input = json!({ "KeyId": run.former.arn, "Policy": restricted.to_string() });
    let request = Request {
        precondition: Some(&is_current),
        ..Request::new("kms", "PutKeyPolicy", input)
    };
    match request.send(run.call, run.is_rehearsal).await {
        Ok(_) => Ok(()),
        Err(_) if is_restricted(&read(run)?) => Ok(()),
        Err(failure) => run.add_failure("the Deny of encryption under the former key", failure),
    }
}

/// Returns `policy` with its statements in a list, and without the Deny and deleted principals.
pub(super) fn without(mut policy: Value) -> Value {
    let others = statements(&policy)
        .iter()
        .filter(|it| it.get("Sid").is_none_or(|sid| sid != SID));
    let others = others.cloned().collect();
    if let Some(statements) = policy.get_mut("Statement") {
        *statements = others;
    }
    without_deleted_principals(policy)
}

fn read(run: &Replacement<'_>) -> Result<Value, Failure> {
    let core = run.call.core;
    let key: Option<Arc<_>> = core.records.key(&run.former.name)?;
    let key = key.ok_or(Cause::Inconsistent(
        "a key was destroyed during its replacement",
    ))?;
    Ok(key_policy_document(core, &key)?
        .parse()
        .map_err(|_| Unreadable)?)
}

fn statement(extent: Extent) -> Value {
    let mut statement = serde_json::Map::from_iter([
        ("Sid".to_owned(), json!(SID)),
        ("Effect".to_owned(), json!("Deny")),
        ("Principal".to_owned(), json!("*")),
        (
            "Action".to_owned(),
            json!(["kms:Encrypt", "kms:GenerateDataKey*", "kms:ReEncryptTo"]),
        ),
        ("Resource".to_owned(), json!("*")),
    ]);
    if extent == Extent::ExceptStoredValues {
        let others = json!({"StringNotLike": {"kms:ViaService": ["secretsmanager.*", "ssm.*"]}});
        statement.insert("Condition".to_owned(), others);
    }
    statement.into()
}

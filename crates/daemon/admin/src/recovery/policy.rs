//! Resets a policy that locks the owner of its resource out. Only the policies of keys and secrets
//! can do that; [`remedy`] explains why the others cannot.

use std::sync::Arc;

use strongroom_audit::record::PARAMETERS_BYTES_MAX;
use strongroom_audit::{Record, Resource, Value};
use strongroom_base::id::Region;
use strongroom_core::access::guardrails::{PERMISSIONS_LOCK, Unchanged};
use strongroom_core::audit::server_events;
use strongroom_core::failure::{Failure, Unreadable};
use strongroom_core::identity::show;
use strongroom_core::storage::key::Key;
use strongroom_core::unsealed::Core;
use strongroom_policy::{Arn, DOCUMENT_BYTES_MAX, Grammar, Policy};
use strongroom_service_kms::recovery as keys;
use strongroom_service_secretsmanager::recovery as secrets;
use strongroom_service_secretsmanager::secret::Secret;

use super::{Reply, audit_success, guardrail_note, refused};

/// An audit record silently omits a response that is larger than its limit.
const RECORDED_POLICY_BYTES_MAX: usize = PARAMETERS_BYTES_MAX - 1024;
// Without indentation, a stored policy has only the spaces around punctuation added.
const _: () = assert!(2 * DOCUMENT_BYTES_MAX <= RECORDED_POLICY_BYTES_MAX);

enum Target {
    Key(Arc<Key>),
    Secret(Arc<Secret>),
}

/// Returns the audit record of a recovery of `arn`, if that resource can be recovered.
pub(super) fn audit_record(core: &Core, arn: &str) -> Result<Record, Unchanged> {
    let target = find(core, arn)?;
    let (arn, account, region) = match &target {
        Target::Key(key) => (&key.arn, &key.name.account, &key.name.region),
        Target::Secret(secret) => (&secret.arn, &secret.record.account, &secret.record.region),
    };
    let record = server_events::of_account(&core.env, "RecoverPolicy", account);
    Ok(Record {
        region: region.clone(),
        resources: vec![Resource::new(arn)],
        ..record.map_err(Failure::from)?
    })
}

pub(super) async fn reset(core: &Core, record: &Record, arn: &str) -> Result<Reply, Unchanged> {
    let _secret = match find(core, arn)? {
        Target::Key(_) => None,
        Target::Secret(secret) => Some(secrets::lock(core, &secret).await),
    };
    // Otherwise a principal that keeps changing a key could make every attempt conflict.
    let _permissions = core.locks.write(PERMISSIONS_LOCK, &record.account).await;
    let target = find(core, arn)?;
    let (arn, stored) = match &target {
        Target::Key(key) => (&key.arn, Some(keys::stored_policy(core, key)?)),
        Target::Secret(secret) => (&secret.arn, secret.record.policy.clone()),
    };
    if record.resources != [Resource::new(arn)] {
        return Err(refused("the resource was replaced meanwhile; try again"));
    }
    let old_policy = stored.map(|stored| readable(core, &stored, &record.region));
    let old_policy = old_policy.transpose()?;
    let guardrail = guardrail_note(core, &record.account)?;
    let response = old_policy.as_deref();
    let response = response.map(|policy| Value::texts([("oldPolicy", policy)]));
    let changes = audit_success(core, record, response)?;
    let mut notes = match &target {
        Target::Key(key) => keys::reset_policy(core, changes, key).await?,
        Target::Secret(secret) => secrets::reset_policy(core, changes, secret).await?,
    };
    notes.extend(guardrail);
    Ok(Reply::Recovered { notes, old_policy })
}

fn find(core: &Core, text: &str) -> Result<Target, Unchanged> {
    let arn: Arn = text
        .parse()
        .map_err(|_| refused("expected an ARN, such as arn:aws:kms:REGION:ACCOUNT:key/ID"))?;
    match arn.service() {
        "kms" => keys::find(core, &arn).map(Target::Key),
        "secretsmanager" => secrets::find(core, text).map(Target::Secret),
        _ => Err(Unchanged::Refused(format!(
            "{}\n  If the root's credentials are lost, run `strongroom account reset-root`.",
            remedy(&arn)
        ))),
    }
}

/// Returns what helps with a resource that cannot lock its owner out.
fn remedy(arn: &Arn) -> &'static str {
    let kind = arn.resource().split('/').next().unwrap_or_default();
    match (arn.service(), kind) {
        ("s3", _) => {
            "a bucket policy cannot keep the owner's root from deleting it; call DeleteBucketPolicy \
             as the root"
        }
        ("cloudhsm", "backup") => {
            "a backup's policy applies only to other accounts; call DeleteResourcePolicy as the root"
        }
        ("iam", "role") => {
            "a trust policy controls only who assumes the role; call UpdateAssumeRolePolicy as the \
             root"
        }
        ("iam", _) => "IAM policies do not limit the account's root; change them as the root",
        ("acm-pca", _) => {
            "a certificate authority has no resource policy; manage it as the root, or recover its \
             KMS key"
        }
        _ => "this kind of resource has no resource policy; manage it as the root",
    }
}

/// Returns a stored policy as the API shows it. The ARNs of its principals can be many times longer
/// than their unique IDs, so a policy that would not fit in the audit record keeps the IDs.
fn readable(core: &Core, stored: &str, region: &Region) -> Result<String, Failure> {
    let policy = Policy::parse_stored(stored, Grammar::Key).map_err(|_| Unreadable)?;
    let shown = show(&core.records, &policy, region.partition())?.to_pretty();
    Ok(match shown.len() <= RECORDED_POLICY_BYTES_MAX {
        true => shown,
        false => stored.lines().map(str::trim_start).collect(),
    })
}

//! The buckets that depend on a KMS key. Only the gateway knows the key of each object, so the
//! service remembers every key with which it has written or read one, and has those buckets counted.
//! An adopted bucket can have objects under any key of its account and Region.

mod redirect;
mod transfer;
pub(crate) mod versions;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use strongroom_aws::json::Json;
use strongroom_aws::s3::PRINCIPAL;
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_base::id::KeyId;
use strongroom_core::access::authorize::{ResourceRef, Verdict};
use strongroom_core::call::Call;
use strongroom_core::dependents::moving::{Move, Remedy};
use strongroom_core::dependents::policies::extend_to_successor;
use strongroom_core::dependents::used_keys::{self, UsedKeyRecord};
use strongroom_core::dependents::{Dependent, Kind, Search, resolve_key};
use strongroom_core::failure::Failure;
use strongroom_core::operation::Input;
use strongroom_core::storage::buckets::{Bucket, bucket_arn};
use strongroom_core::storage::key::{Key, KeyName};
use strongroom_core::storage::records::{
    BucketRecord, EncryptionKeys, KeySpec, KeyState, OwnedBucketRecord,
};
use strongroom_core::storage::scan;
use strongroom_core::unsealed::Core;
use strongroom_policy::ArnParts;
use strongroom_store::{Cursor, Table};

use crate::admission::to_gateway_bucket;
use crate::counts::{self, Answer, Count, Phase, Purpose, Question};
use crate::object_encryption::{ARN, AWS_KEY};

const LIST: &str = "s3:ListAllMyBuckets";
/// The key in the [`UsedKeyRecord`] of an adopted bucket. Earlier releases ignore such a record.
pub(crate) const ANY_KEY: &str = "*";

pub(crate) const BUCKETS: Kind = Kind {
    id: "bucket",
    title: "Buckets",
    consequence: "Objects under this key can no longer be written or read.",
    can_use: |key| key.record.spec == KeySpec::SymmetricDefault,
    find: |search| {
        Box::pin(async {
            search.scan(Table::OwnedBuckets, LIST, visit_bucket).await?;
            add_counted(search).await
        })
    },
    remedy: Remedy {
        redirect: Some(|work| Box::pin(redirect::redirect(work))),
        transfer: Some(|work| Box::pin(transfer::transfer(work))),
        next_step: "Remove the cause that is reported for each bucket, and repeat the command. If \
                    it has unfinished uploads, complete or abort them. If a remote store keeps \
                    earlier versions, delete them.",
    },
};

/// Remembers the key of a successful KMS call, if the gateway made it for an object.
pub async fn remember_key_of(call: &Call<'_>) {
    if let Some(used) = used_by(call) {
        used.remember(call.core).await;
    }
}

/// Remembers the default keys, under which an earlier version may have written objects.
pub(crate) async fn remember_default_keys(core: &Core) -> Result<(), Failure> {
    let read = |after: Option<&Cursor>, limit| {
        Ok(core
            .records
            .list_readable(Table::Buckets, &[], after, limit)?
            .without_versions())
    };
    let mut uses = Vec::new();
    let remember = |bucket: BucketRecord| {
        // A damaged record has its own condition.
        if let Ok(Some(key)) = default_key(core, &bucket)
            && !matches!(core.records.key_usage(&key.name), Ok(None))
        {
            uses.push(used_key(&bucket, key.arn.clone()));
        }
        ControlFlow::Continue(())
    };
    scan::each(None, read, remember).await?;
    used_keys::store_all(core, &uses).await
}

/// Has all buckets of its account and Region counted for a key that returns from a backup. After a
/// restore, they can have objects under it that the store has never recorded.
pub async fn remember_recovered_key(core: &Core, key: &KeyName) -> Result<(), Failure> {
    let read = |after: Option<&Cursor>, limit| {
        Ok(core
            .records
            .list_readable(Table::Buckets, &[], after, limit)?
            .without_versions())
    };
    let mut uses = Vec::new();
    scan::each(None, read, |bucket: BucketRecord| {
        if (bucket.account, &bucket.region) == (key.account, &key.region) {
            uses.push(used_key(&bucket, key.arn()));
        }
        ControlFlow::Continue(())
    })
    .await?;
    used_keys::store_all(core, &uses).await
}

pub(crate) fn used_key(bucket: &BucketRecord, key_arn: String) -> UsedKeyRecord {
    UsedKeyRecord {
        account: bucket.account,
        resource_arn: bucket_arn(&bucket.region, &bucket.name),
        key_arn,
    }
}

fn used_by(call: &Call<'_>) -> Option<UsedKeyRecord> {
    call.source
        .via
        .as_ref()
        .filter(|via| via.principal == PRINCIPAL)?;
    let Input::Json(input) = &call.input else {
        return None;
    };
    let Json::String(arn) = input.get("EncryptionContext")?.get(ARN)? else {
        return None;
    };
    let bucket = call.core.records.bucket(bucket_name(arn)?).ok()??;
    let mut key_arn = None;
    call.with_touched_keys(|keys| key_arn = keys.first().map(KeyName::arn));
    Some(used_key(&bucket.record, key_arn?))
}

/// Returns the bucket in the ARN of a bucket or an object.
fn bucket_name(arn: &str) -> Option<&str> {
    let parts = ArnParts::parse(arn.split('/').next()?).ok()?;
    (parts.service == "s3").then_some(parts.resource)
}

/// Returns the bucket of a move, unless it is gone, or is another account's or Region's.
fn bucket_of(work: Move<'_>) -> Result<Option<Arc<Bucket>>, Failure> {
    let Some(name) = bucket_name(work.resource_arn) else {
        return Ok(None);
    };
    Ok(work.call.core.records.bucket(name)?.filter(|bucket| {
        bucket.record.account == work.call.caller.account
            && bucket.record.region == work.source.name.region
            && bucket.arn() == work.resource_arn
    }))
}

fn default_key(core: &Core, bucket: &BucketRecord) -> Result<Option<Arc<Key>>, Failure> {
    if bucket.encryption.keys != EncryptionKeys::Kms {
        return Ok(None);
    }
    let key_id = bucket.encryption.kms_key.as_deref().unwrap_or(AWS_KEY);
    resolve_key(core, bucket.account, &bucket.region, key_id)
}

fn visit_bucket(search: &mut Search<'_>, owned: OwnedBucketRecord) -> Result<(), Failure> {
    let Some(bucket) = search.core.records.bucket(&owned.name)? else {
        return Ok(());
    };
    if !is_visible(search, &bucket)? {
        return Ok(());
    }
    if let Some(key) = default_key(search.core, &bucket.record)? {
        search.add(&key.arn, dependent(&bucket, None));
    }
    // Without a redirect, its policy could deny the first write under the successor.
    if search.is_for_moving()
        && let [key] = search.keys
        && has_policy_for(search.core, &bucket.record, key)
        && !may_have_objects(search.core, &bucket.record, key)?
    {
        let mut unused = dependent(&bucket, None);
        unused.is_live = false;
        search.add(&key.arn, unused);
    }
    Ok(())
}

/// Returns whether the bucket's policy treats `key` differently from a successor.
fn has_policy_for(core: &Core, bucket: &BucketRecord, key: &Key) -> bool {
    bucket.policy.as_deref().is_some_and(|document| {
        let mut successor = key.name.clone();
        successor.id = KeyId::generate(&*core.env.random);
        extend_to_successor(document, &key.name, &successor).is_some()
    })
}

/// Returns whether `key` is the bucket's default, or the bucket has used it or is adopted.
fn may_have_objects(core: &Core, bucket: &BucketRecord, key: &Key) -> Result<bool, Failure> {
    Ok(has_record(core, bucket, &key.arn)?
        || has_record(core, bucket, ANY_KEY)?
        || default_key(core, bucket)?.is_some_and(|default| default.arn == key.arn))
}

fn has_record(core: &Core, bucket: &BucketRecord, key_arn: &str) -> Result<bool, Failure> {
    let used = used_key(bucket, key_arn.to_owned());
    Ok(used.removal(core)?.is_some())
}

/// Adds the buckets that have used a key other than their default, unless a count has cleared them.
async fn add_counted(search: &mut Search<'_>) -> Result<(), Failure> {
    let mut uses = Vec::new();
    let visit = |search: &mut Search<'_>, used: UsedKeyRecord| -> Result<(), Failure> {
        let Some(bucket) = bucket_to_count(search, &used)? else {
            return Ok(());
        };
        for key_arn in keys_to_count(search, &bucket.record, used.key_arn)? {
            match search.includes_possible() {
                true => search.add(&key_arn, dependent(&bucket, None)),
                false => uses.push((Arc::clone(&bucket), key_arn)),
            }
        }
        Ok(())
    };
    search.scan(Table::UsedKeys, LIST, visit).await?;
    if uses.is_empty() {
        return Ok(());
    }
    let purpose = match search.requester {
        Some(_) => Purpose::Show,
        None if search.decides_deletion() => Purpose::Destroy,
        None => Purpose::Watch,
    };
    let questions = questions(search, &uses);
    let answers = counts::ask(search.core, purpose, &questions).await;
    for ((bucket, key_arn), answer) in uses.into_iter().zip(answers) {
        let note = match answer {
            Answer::Unneeded => continue,
            Answer::Counted(count) => describe(&count, may_see_numbers(search, &bucket)),
            Answer::Counting => {
                search.note_counting(&key_arn);
                "being counted; ask again later".to_owned()
            }
            Answer::Failed => {
                "could not be counted; ask an operator to fix the cause in the S3 gateway's log"
                    .to_owned()
            }
            Answer::NoGateway => {
                "not counted, because no S3 gateway reports; start or upgrade it".to_owned()
            }
            Answer::NoLeader => {
                "not counted, because the leader does not answer; ask again, or upgrade it"
                    .to_owned()
            }
        };
        let mut counted = dependent(&bucket, Some(note));
        counted.is_live = !matches!(answer, Answer::Counted(count) if count.is_zero());
        search.add(&key_arn, counted);
    }
    Ok(())
}

/// [`visit_bucket`] has noted every missing permission, so comparing the key first reveals nothing.
fn bucket_to_count(
    search: &mut Search<'_>,
    used: &UsedKeyRecord,
) -> Result<Option<Arc<Bucket>>, Failure> {
    if (used.key_arn == ANY_KEY || search.wants(&used.key_arn))
        && let Some(name) = bucket_name(&used.resource_arn)
        && let Some(bucket) = search.core.records.bucket(name)?
        && bucket.record.account == used.account
        && is_visible(search, &bucket)?
    {
        return Ok(Some(bucket));
    }
    Ok(None)
}

/// Returns the ARNs of the keys for which the bucket's record of `key_arn` stands, except its default.
fn keys_to_count(
    search: &Search<'_>,
    bucket: &BucketRecord,
    key_arn: String,
) -> Result<Vec<String>, Failure> {
    // A report on all keys would otherwise count each adopted bucket under each of them. An enabled
    // key is in no danger, and every search that precedes its deletion counts the bucket.
    let mut candidates = search.keys.iter().filter(|key| {
        (key.name.account, &key.name.region) == (bucket.account, &bucket.region)
            && (search.includes_possible()
                || search.keys.len() == 1
                || key.record.state != KeyState::Enabled)
    });
    let mut key_arns = if key_arn == ANY_KEY {
        candidates.map(|key| key.arn.clone()).collect()
    } else if has_record(search.core, bucket, ANY_KEY)? && candidates.any(|key| key.arn == key_arn)
    {
        Vec::new()
    } else {
        vec![key_arn]
    };
    if let Ok(Some(default)) = default_key(search.core, bucket) {
        key_arns.retain(|arn| *arn != default.arn);
    }
    Ok(key_arns)
}

fn questions(search: &Search<'_>, uses: &[(Arc<Bucket>, String)]) -> Vec<Question> {
    let keys = search.keys.iter();
    let phases: BTreeMap<&str, Phase> = keys
        .map(|key| (key.arn.as_str(), phase(search.core, key)))
        .collect();
    let question = |(bucket, key_arn): &(Arc<Bucket>, String)| Question {
        bucket: to_gateway_bucket(bucket),
        key_arn: key_arn.clone(),
        phase: phases
            .get(key_arn.as_str())
            .copied()
            .unwrap_or(Phase::Unscheduled),
    };
    uses.iter().map(question).collect()
}

fn phase(core: &Core, key: &Key) -> Phase {
    match (key.record.state, key.record.deletion) {
        (KeyState::PendingDeletion, Some(date)) if core.is_window_over(date) => Phase::Due(date.0),
        (KeyState::PendingDeletion | KeyState::PendingReplicaDeletion, date) => {
            Phase::Pending(date.map(|date| date.0))
        }
        _ => Phase::Unscheduled,
    }
}

/// Returns whether the caller could count the versions itself.
fn may_see_numbers(search: &Search<'_>, bucket: &Bucket) -> bool {
    let Some(requester) = search.requester else {
        return true;
    };
    let arn = bucket.arn();
    let resource_ref = ResourceRef::InBucket(&arn, bucket);
    let verdict = requester.decide("s3:ListBucketVersions", &resource_ref, &|_| {});
    matches!(verdict, Ok(Verdict::Allowed))
}

fn describe(count: &Count, with_numbers: bool) -> String {
    let time = iso8601(UnixMillis(count.time));
    if count.is_zero() {
        return format!("had no objects under this key at {time}");
    }
    if !with_numbers {
        return format!("needed this key at {time}");
    }
    let kinds = [
        (count.found.versions, "object version"),
        (count.found.uploads, "unfinished upload"),
        (count.unreadable, "unreadable object"),
    ];
    let parts: Vec<String> = kinds
        .into_iter()
        .filter_map(|(number, kind)| match number {
            0 => None,
            1 => Some(format!("1 {kind}")),
            _ => Some(format!("{number} {kind}s")),
        })
        .collect();
    format!("{} at {time}", parts.join(", "))
}

fn is_visible(search: &mut Search<'_>, bucket: &Bucket) -> Result<bool, Failure> {
    let action = "s3:GetEncryptionConfiguration";
    Ok(search.covers(&bucket.record.region)
        && search.may(action, &ResourceRef::InBucket(&bucket.arn(), bucket))?)
}

fn dependent(bucket: &Bucket, note: Option<String>) -> Dependent {
    Dependent {
        account: bucket.record.account,
        name: bucket.record.name.clone(),
        arn: bucket.arn(),
        is_live: true,
        note,
    }
}

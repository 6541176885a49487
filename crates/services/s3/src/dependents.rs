//! The buckets that depend on a KMS key. Only the gateway knows the key of each object, so the
//! service remembers every key with which it has written or read one.

use std::ops::ControlFlow;
use std::sync::Arc;

use strongroom_aws::json::Json;
use strongroom_aws::s3::PRINCIPAL;
use strongroom_core::access::authorize::Thing;
use strongroom_core::call::Call;
use strongroom_core::dependents::used_keys::UsedKeyRecord;
use strongroom_core::dependents::{Dependent, Kind, Search, resolve_key};
use strongroom_core::failure::Failure;
use strongroom_core::kms::Kms;
use strongroom_core::operation::Input;
use strongroom_core::storage::buckets::{Bucket, bucket_arn};
use strongroom_core::storage::key::{Key, KeyName};
use strongroom_core::storage::records::{BucketRecord, EncryptionKeys, KeySpec, OwnedBucketRecord};
use strongroom_core::storage::scan;
use strongroom_policy::ArnParts;
use strongroom_store::{Cursor, Table};

use crate::object_encryption::{ARN, AWS_KEY};

const LIST: &str = "s3:ListAllMyBuckets";

pub(crate) const BUCKETS: Kind = Kind {
    id: "bucket",
    title: "Buckets",
    consequence: "Objects under this key can no longer be written or read.",
    can_use: |key| key.record.spec == KeySpec::SymmetricDefault,
    find: |search| {
        Box::pin(async {
            search.scan(Table::OwnedBuckets, LIST, visit_bucket).await?;
            search.scan(Table::UsedKeys, LIST, visit_used_key).await
        })
    },
};

/// Remembers the key of a successful KMS call, if the gateway made it for an object.
pub async fn remember_key_of(call: &Call<'_>) {
    if let Some(used) = used_by(call) {
        used.remember(call.kms).await;
    }
}

/// Remembers the default keys, under which an earlier version may have written objects.
pub(crate) async fn remember_default_keys(kms: &Kms) -> Result<(), Failure> {
    let read = |after: Option<&Cursor>, limit| {
        Ok(kms
            .records
            .list_readable(Table::Buckets, &[], after, limit)?
            .without_versions())
    };
    let remember = |bucket: BucketRecord| {
        // A damaged record has its own condition.
        if let Ok(Some(key)) = default_key(kms, &bucket)
            && !matches!(kms.records.key_usage(&key.name), Ok(None))
        {
            used_key(&bucket, key.arn.clone()).enqueue(kms);
        }
        ControlFlow::Continue(())
    };
    scan::each(None, read, remember).await.map(drop)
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
    let bucket = call.kms.records.bucket(bucket_name(arn)?).ok()??;
    let mut key_arn = None;
    call.with_touched_keys(|keys| key_arn = keys.first().map(KeyName::arn));
    Some(used_key(&bucket.record, key_arn?))
}

/// Returns the bucket in the ARN of a bucket or an object.
fn bucket_name(arn: &str) -> Option<&str> {
    let parts = ArnParts::parse(arn.split('/').next()?).ok()?;
    (parts.service == "s3").then_some(parts.resource)
}

fn default_key(kms: &Kms, bucket: &BucketRecord) -> Result<Option<Arc<Key>>, Failure> {
    if bucket.encryption.keys != EncryptionKeys::Kms {
        return Ok(None);
    }
    let key_id = bucket.encryption.kms_key.as_deref().unwrap_or(AWS_KEY);
    resolve_key(kms, bucket.account, &bucket.region, key_id)
}

fn visit_bucket(search: &mut Search<'_>, owned: OwnedBucketRecord) -> Result<(), Failure> {
    if let Some(bucket) = search.kms.records.bucket(&owned.name)?
        && is_visible(search, &bucket)?
        && let Some(key) = default_key(search.kms, &bucket.record)?
    {
        search.add(&key.arn, dependent(&bucket, None));
    }
    Ok(())
}

/// [`visit_bucket`] has noted every missing permission, so comparing the key first reveals nothing.
fn visit_used_key(search: &mut Search<'_>, used: UsedKeyRecord) -> Result<(), Failure> {
    if search.wants(&used.key_arn)
        && let Some(name) = bucket_name(&used.resource_arn)
        && let Some(bucket) = search.kms.records.bucket(name)?
        && bucket.record.account == used.account
        && is_visible(search, &bucket)?
        && !matches!(default_key(search.kms, &bucket.record), Ok(Some(key)) if key.arn == used.key_arn)
    {
        search.add(
            &used.key_arn,
            dependent(&bucket, Some("may have objects under this key")),
        );
    }
    Ok(())
}

fn is_visible(search: &mut Search<'_>, bucket: &Bucket) -> Result<bool, Failure> {
    let action = "s3:GetEncryptionConfiguration";
    Ok(search.covers(&bucket.record.region)
        && search.may(action, &Thing::InBucket(&bucket.arn(), bucket))?)
}

fn dependent(bucket: &Bucket, note: Option<&'static str>) -> Dependent {
    Dependent {
        account: bucket.record.account,
        name: bucket.record.name.clone(),
        arn: bucket.arn(),
        is_live: true,
        note,
    }
}

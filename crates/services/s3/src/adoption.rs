//! Creates the record of a bucket whose objects already exist in a store. Only operators can do
//! this: the bucket's ID gives its owner access to the SSE-S3 objects that were written under it.

use serde::{Deserialize, Serialize};
use strongroom_audit::{Record, Resource, Value};
use strongroom_aws::s3::admission::Versioning;
use strongroom_base::hex;
use strongroom_core::access::guardrails::{Unchanged, existing};
use strongroom_core::audit::server_events;
use strongroom_core::dependents::used_keys;
use strongroom_core::failure::Failure;
use strongroom_core::storage::buckets::bucket_arn;
use strongroom_core::storage::records::{BucketRecord, VersioningRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;

use super::buckets::{default_record, is_valid_name};
use super::dependents::{ANY_KEY, used_key};

/// A bucket that an operator attaches to this server.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Adoption {
    /// The bucket's name.
    pub name: String,
    /// The ID that the store has recorded. If it is `None`, a new one is generated.
    pub id: Option<String>,
    /// The account that will own the bucket.
    pub account: String,
    /// The bucket's Region.
    pub region: String,
    /// The versioning state in the store.
    pub versioning: Versioning,
}

/// Creates a private bucket with default settings, and audits that as `AdoptBucket`.
pub async fn adopt(core: &Core, adoption: Adoption) -> Result<(), Unchanged> {
    let refused = |text: &str| Unchanged::Refused(text.to_owned());
    let account = existing(core, &adoption.account)?;
    let region = adoption
        .region
        .parse()
        .map_err(|_| refused("the Region is invalid"))?;
    if !is_valid_name(&adoption.name) {
        return Err(refused("the bucket name is invalid"));
    }
    let mut record = default_record(core, account, region, &adoption.name);
    record.requires_binding = Some(adoption.id.is_some());
    record.id = adoption.id.unwrap_or(record.id);
    if hex::decode_lower::<16>(&record.id).is_none() {
        return Err(refused("the bucket ID in the store is damaged"));
    }
    record.versioning = match adoption.versioning {
        Versioning::Never => VersioningRecord::Never,
        Versioning::Enabled => VersioningRecord::Enabled,
        Versioning::Suspended => VersioningRecord::Suspended,
    };
    let _guard = core.locks.write(super::BUCKETS_LOCK, &account).await;
    if core.records.bucket(&record.name)?.is_some() {
        return Err(refused("the server already has a bucket of this name"));
    }
    Ok(insert(core, &record).await?)
}

async fn insert(core: &Core, bucket: &BucketRecord) -> Result<(), Failure> {
    core.check_room()?;
    // This is stored first, so that the bucket never exists without holding its objects' keys.
    used_key(bucket, ANY_KEY.to_owned()).remember(core).await;
    used_keys::flush(core).await?;
    let event = Record {
        resources: vec![Resource::new(bucket_arn(&bucket.region, &bucket.name))],
        details: Some(Value::texts([("bucketName", bucket.name.as_str())])),
        ..server_events::of_account(&core.env, "AdoptBucket", &bucket.account)?
    };
    let changes = Changes::default()
        .create_bucket(bucket)
        .put_outbox(&event.event_id, &server_events::encoded(&event)?);
    core.records.commit(changes).await
}

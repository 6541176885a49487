//! The buckets whose default encryption uses a KMS key. Only the gateway knows the keys of objects.

use strongroom_core::access::authorize::Thing;
use strongroom_core::dependents::{Dependent, Kind, Search};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::{EncryptionKeys, KeySpec, OwnedBucketRecord};
use strongroom_store::Table;

use crate::object_encryption::AWS_KEY;

pub(crate) const BUCKETS: Kind = Kind {
    id: "bucket",
    title: "Buckets",
    consequence: "Objects with the default encryption can no longer be written or read.",
    can_use: |key| key.record.spec == KeySpec::SymmetricDefault,
    find: |search| Box::pin(search.scan(Table::OwnedBuckets, "s3:ListAllMyBuckets", visit)),
};

fn visit(search: &mut Search<'_>, owned: OwnedBucketRecord) -> Result<(), Failure> {
    let Some(bucket) = search.kms.records.bucket(&owned.name)? else {
        return Ok(());
    };
    let (record, arn) = (&bucket.record, bucket.arn());
    if !search.covers(&record.region)
        || !search.may(
            "s3:GetEncryptionConfiguration",
            &Thing::InBucket(&arn, &bucket),
        )?
        || record.encryption.keys != EncryptionKeys::Kms
    {
        return Ok(());
    }
    let key_id = record.encryption.kms_key.as_deref().unwrap_or(AWS_KEY);
    if let Some(key) = search.resolve(record.account, &record.region, key_id)? {
        let dependent = Dependent {
            account: record.account,
            name: owned.name,
            arn,
            is_live: true,
            note: None,
        };
        search.add(&key.arn, dependent);
    } else if key_id.contains("alias/") && !key_id.contains("alias/aws/") {
        // Its objects stay under the key that the alias last had.
        let account = record.account;
        search.note_denial(&format!(
            "an alias that a bucket of account {account} names, and that does not exist"
        ));
    }
    Ok(())
}

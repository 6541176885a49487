//! Makes a bucket accept and use the successor of a key, with the ordinary bucket operations.

use serde_json::{Value, json};
use strongroom_aws::s3::SIGNING_NAME;
use strongroom_core::dependents::moving::{Move, Progress};
use strongroom_core::dependents::policies::{extend_to_successor, storable};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::request::ATTEMPTS_MAX;
use strongroom_core::request::direct::{Request, require_unchanged};
use strongroom_core::storage::buckets::Bucket;

use super::{bucket_of, default_key};

const CONFIGURATION: &str = "ServerSideEncryptionConfiguration";
const DEFAULT_KEY: &str = "/Rules/0/ApplyServerSideEncryptionByDefault/KMSMasterKeyID";

/// Extends the bucket's policy first, because it could otherwise deny writes under the new default.
pub(super) async fn redirect(work: Move<'_>) -> Result<Progress, Failure> {
    for _ in 0..ATTEMPTS_MAX {
        let attempt = async {
            extend_policy(work).await?;
            change_default_key(work).await
        };
        match attempt.await {
            Err(Failure::Conflict) => {}
            result => return result.map(|()| Progress::finished(0)),
        }
    }
    Err(Cause::Contention.into())
}

async fn extend_policy(work: Move<'_>) -> Result<(), Failure> {
    let Some(bucket) = bucket_of(work)? else {
        return Ok(());
    };
    let successor = work.successor();
    let extend = |document: &str| extend_to_successor(document, &work.source.name, &successor);
    if bucket.record.policy.as_deref().and_then(extend).is_none() {
        return Ok(());
    }
    // The stored policy names its principals by their IDs.
    let name = &bucket.record.name;
    let found = send(work, &bucket, "GetBucketPolicy", json!({"Bucket": name})).await?;
    let extended = found.get("Policy").and_then(Value::as_str).and_then(extend);
    let Some(policy) = extended.as_deref().and_then(storable) else {
        return Ok(());
    };
    let input = json!({"Bucket": name, "Policy": policy});
    send(work, &bucket, "PutBucketPolicy", input)
        .await
        .map(drop)
}

async fn change_default_key(work: Move<'_>) -> Result<(), Failure> {
    let Some(bucket) = bucket_of(work)? else {
        return Ok(());
    };
    // It is read in any case, so that the result reveals the key only to those who may know it.
    let name = &bucket.record.name;
    let mut found = send(
        work,
        &bucket,
        "GetBucketEncryption",
        json!({"Bucket": name}),
    )
    .await?;
    let key_id = bucket.record.encryption.kms_key.as_deref();
    if key_id.is_none_or(|id| id.contains("alias/"))
        || default_key(work.call.core, &bucket.record)?.is_none_or(|key| key.arn != work.source.arn)
    {
        return Ok(());
    }
    let mut configuration = found
        .get_mut(CONFIGURATION)
        .map(Value::take)
        .unwrap_or_default();
    // It lacks a key only if it has changed since `bucket` was read.
    let key = configuration
        .pointer_mut(DEFAULT_KEY)
        .ok_or(Failure::Conflict)?;
    *key = work.destination.arn.as_str().into();
    let input = json!({"Bucket": name, CONFIGURATION: configuration});
    send(work, &bucket, "PutBucketEncryption", input)
        .await
        .map(drop)
}

/// Calls a bucket operation for the caller. Fails with [`Failure::Conflict`] if `bucket` has changed.
async fn send(
    work: Move<'_>,
    bucket: &Bucket,
    operation: &'static str,
    input: Value,
) -> Result<Value, Failure> {
    let is_unchanged = || -> Result<bool, Failure> {
        let current = bucket_of(work)?;
        Ok(current
            .is_some_and(|it| (it.version, &it.record.id) == (bucket.version, &bucket.record.id)))
    };
    let precondition = || require_unchanged(is_unchanged()?);
    let request = Request {
        region: Some(bucket.record.region.clone()),
        precondition: Some(&precondition),
        ..Request::new(SIGNING_NAME, operation, input)
    };
    match request.send(work.call, work.is_rehearsal).await {
        Err(Failure::Refused(_)) if !is_unchanged()? => Err(Failure::Conflict),
        result => result,
    }
}

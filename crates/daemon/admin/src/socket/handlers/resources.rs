//! Keys, secrets and buckets of all accounts.

use strongroom_service_s3::{adoption, object_store};

use super::{Context, Outcome, format_cursor, parse_cursor};
use crate::recovery;
use crate::socket::reply::{BucketId, Keys, Missing};
use crate::socket::{Refusal, request};
use crate::usage_report::StandingKey;

const KEYS_PER_ANSWER: usize = 500;

pub(in crate::socket) async fn list_keys(
    context: &Context<'_>,
    request: request::ListKeys,
) -> Outcome<Keys> {
    let core = context.core()?;
    let cursor = parse_cursor(request.after.as_deref());
    let page = core.records.list_all_keys(cursor.as_ref(), KEYS_PER_ANSWER);
    let page = page.map_err(Refusal::failed)?;
    let keys = page.records.iter();
    Ok(Keys {
        keys: keys.map(|stored| StandingKey::of(&stored.record)).collect(),
        next: page.next.map(format_cursor),
    })
}

pub(in crate::socket) async fn find_missing(
    context: &Context<'_>,
    request: request::FindMissing,
) -> Outcome<Missing> {
    let core = context.core()?;
    let arns = recovery::deleted::missing(&core.records, request.arns).map_err(Refusal::Refused)?;
    Ok(Missing { arns })
}

pub(in crate::socket) async fn get_bucket_id(
    context: &Context<'_>,
    request: request::GetBucketId,
) -> Outcome<BucketId> {
    let core = context.core()?;
    let bucket = core
        .records
        .bucket(&request.name)
        .map_err(Refusal::failed)?;
    Ok(BucketId {
        id: bucket.map(|bucket| bucket.record.id.clone()),
    })
}

pub(in crate::socket) async fn adopt_bucket(
    context: &Context<'_>,
    request: request::AdoptBucket,
) -> Outcome<()> {
    let core = context.core()?;
    adoption::adopt(&core, request.0)
        .await
        .map_err(Refusal::unchanged)
}

pub(in crate::socket) async fn forget_object_store(
    context: &Context<'_>,
    _: request::ForgetObjectStore,
) -> Outcome<()> {
    let core = context.core()?;
    object_store::forget(&core)
        .await
        .map_err(Refusal::unchanged)
}

//! CreateBucket, HeadBucket, DeleteBucket, ListBuckets and GetBucketLocation. The gateway checks
//! that a bucket is empty before it is deleted.

use std::net::Ipv4Addr;
use std::sync::Arc;

use strongroom_aws::error::Refusal;
use strongroom_aws::s3::Code;
use strongroom_aws::s3::shapes::{
    AccessPointAlias, Bucket as ApiBucket, Buckets, CreateBucketOutput, CreateBucketRequest,
    CreationDate, DeleteBucketRequest, GetBucketLocationOutput, GetBucketLocationRequest,
    HeadBucketOutput, HeadBucketRequest, ListBucketsOutput, ListBucketsRequest, MaxBuckets,
    ObjectLockEnabledForBucket, ObjectOwnership, Tag,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::s3 as text;
use strongroom_base::hex;
use strongroom_base::id::{AccountId, Region};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::dependents::used_keys;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::page_tokens;
use strongroom_core::request;
use strongroom_core::storage::buckets::{Bucket, bucket_arn};
use strongroom_core::storage::records::{
    BucketRecord, OwnershipRecord, PublicAccessRecord, VersioningRecord,
};
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_core::unsealed::Core;
use strongroom_store::Cursor;

use super::bucket_operation::{owner, refusal, targets};
use super::{encryption, tags};

/// Maximum number of buckets per account (S3 User Guide, "General purpose bucket quotas").
pub(super) const BUCKETS_MAX: usize = 10_000;
/// The Region whose buckets have no location constraint, and in which CreateBucket succeeds for a
/// bucket that the caller already owns.
pub(super) const DEFAULT_REGION: &str = "us-east-1";
/// The Region of the legacy location constraint `EU`.
const EUROPE: &str = "eu-west-1";
/// Reserved prefixes and suffixes of bucket names (S3 User Guide, "General purpose bucket naming
/// rules").
const RESERVED_PREFIXES: &[&str] = &["xn--", "sthree-", "amzn-s3-demo-"];
const RESERVED_SUFFIXES: &[&str] = &["-s3alias", "--ol-s3", ".mrap", "--x-s3", "--table-s3"];

pub(super) fn is_valid_name(name: &str) -> bool {
    let is_alphanumeric = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let is_label = |label: &str| {
        let ends = [label.bytes().next(), label.bytes().next_back()];
        let is_inside = |byte| is_alphanumeric(byte) || byte == b'-';
        ends.iter().all(|end| end.is_some_and(is_alphanumeric)) && label.bytes().all(is_inside)
    };
    (3..=63).contains(&name.len())
        && name.split('.').all(is_label)
        && name.parse::<Ipv4Addr>().is_err()
        && !RESERVED_PREFIXES.iter().any(|one| name.starts_with(one))
        && !RESERVED_SUFFIXES.iter().any(|one| name.ends_with(one))
}

/// S3 API, CreateBucket.
pub(crate) struct CreateBucket;

impl Operation for CreateBucket {
    type Input = CreateBucketRequest;
    type Output = CreateBucketOutput;

    fn targets(input: &CreateBucketRequest) -> Vec<Target<'_>> {
        let name = input.bucket.as_str();
        let target = |action| Target::NewBucket { name, action };
        let mut targets = vec![target("s3:CreateBucket")];
        if !initial_tags(input).is_empty() {
            targets.push(target("s3:TagResource"));
        }
        if input.object_ownership.is_some() {
            targets.push(target("s3:PutBucketOwnershipControls"));
        }
        targets
    }

    fn condition_keys<'i>(input: &'i CreateBucketRequest, _: usize, keys: &mut Keys<'i>) {
        let configuration = input.create_bucket_configuration.as_ref();
        let location = configuration.and_then(|all| all.location_constraint.as_ref());
        keys.maybe("s3:locationconstraint", location.map(|one| one.as_str()));
        keys.maybe("s3:x-amz-acl", input.acl.as_ref().map(|acl| acl.as_str()));
        let namespace = input.bucket_namespace.as_ref();
        keys.maybe(
            "s3:x-amz-bucket-namespace",
            namespace.map(|one| one.as_str()),
        );
        let ownership = input.object_ownership;
        keys.maybe(
            "s3:x-amz-object-ownership",
            ownership.map(|one| one.as_str()),
        );
        tags::condition_keys(initial_tags(input), keys);
    }

    fn check(input: &CreateBucketRequest) -> Result<(), Refusal> {
        if !is_valid_name(input.bucket.as_str()) {
            return Err(refusal(Code::InvalidBucketName));
        }
        let not_implemented = |text| Err(Refusal::new(Code::NotImplemented, text));
        if input.object_lock_enabled_for_bucket == Some(ObjectLockEnabledForBucket(true)) {
            return not_implemented(text::NO_OBJECT_LOCK);
        }
        if input
            .bucket_namespace
            .as_ref()
            .is_some_and(|one| one.as_str() != "global")
        {
            return not_implemented(text::NO_NAMESPACES);
        }
        match input.object_ownership {
            None | Some(ObjectOwnership::BucketOwnerEnforced) => {}
            Some(_) => return not_implemented(text::OTHER_OWNERSHIP),
        }
        let grants = [
            input.grant_full_control.is_some(),
            input.grant_read.is_some(),
            input.grant_read_acp.is_some(),
            input.grant_write.is_some(),
            input.grant_write_acp.is_some(),
        ];
        let is_private = input
            .acl
            .as_ref()
            .is_none_or(|acl| acl.as_str() == "private");
        if !is_private || grants.contains(&true) {
            return Err(refusal(Code::InvalidBucketAclWithObjectOwnership));
        }
        tags::check(initial_tags(input))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CreateBucketOutput, Failure> {
        let call = request.call();
        let (_turn, request) =
            request::lock_and_reauthorize(request, super::BUCKETS_LOCK, &call.caller.account)
                .await?;
        let input = request.input();
        let region = bucket_region(input, &call.region)?;
        let name = input.bucket.as_str();
        if let Some(known) = call.core.records.bucket(name)? {
            return existing_bucket(call, input, &known);
        }
        let count = call
            .core
            .records
            .count_buckets(&call.caller.account)
            .await?;
        if count >= BUCKETS_MAX {
            return Err(refusal(Code::TooManyBuckets).into());
        }
        let record = new_bucket(call, input, region);
        request
            .commit(Changes::default().create_bucket(&record))
            .await?;
        Ok(created(&record))
    }
}

fn initial_tags(input: &CreateBucketRequest) -> &[Tag] {
    let configuration = input.create_bucket_configuration.as_ref();
    let given = configuration.and_then(|all| all.tags.as_ref());
    given.map_or(&[], |given| given.0.as_slice())
}

/// Returns the Region of the new bucket. A request to us-east-1 may name any Region; other requests
/// must name their own. Fails with IllegalLocationConstraintException or InvalidLocationConstraint.
fn bucket_region(input: &CreateBucketRequest, endpoint_region: &Region) -> Result<Region, Failure> {
    let configuration = input.create_bucket_configuration.as_ref();
    let constraint = configuration.and_then(|all| all.location_constraint.as_ref());
    let constraint = constraint
        .map(|one| one.as_str())
        .filter(|one| !one.is_empty());
    let illegal = |text: String| Err(refuse_with(Code::IllegalLocationConstraintException, text));
    let is_default = endpoint_region.as_str() == DEFAULT_REGION;
    let named = match constraint {
        None if is_default => return Ok(endpoint_region.clone()),
        None => return illegal(text::UNSPECIFIED_LOCATION.to_owned()),
        Some("EU") => EUROPE,
        Some(named) => named,
    };
    if named == endpoint_region.as_str() && !is_default {
        return Ok(endpoint_region.clone());
    }
    if !is_default {
        return illegal(text::other_location(named));
    }
    let region: Option<Region> = named.parse().ok();
    let region = region.filter(|region| {
        region.as_str() != DEFAULT_REGION && region.partition() == endpoint_region.partition()
    });
    region.ok_or_else(|| refusal(Code::InvalidLocationConstraint).into())
}

/// S3 API, CreateBucket, "Errors": in us-east-1, creating a bucket that you already own succeeds.
/// It changes nothing, so it fails if the bucket lacks the requested tags.
fn existing_bucket(
    call: &Call<'_>,
    input: &CreateBucketRequest,
    known: &Arc<Bucket>,
) -> Result<CreateBucketOutput, Failure> {
    let record = &known.record;
    if record.account != call.caller.account {
        return Err(refusal(Code::BucketAlreadyExists).into());
    }
    let is_default = |region: &Region| region.as_str() == DEFAULT_REGION;
    let requested = tags::records(initial_tags(input));
    let has_tags = requested.iter().all(|tag| record.tags.contains(tag));
    match is_default(&call.region) && is_default(&record.region) && has_tags {
        true => Ok(created(record)),
        false => Err(refusal(Code::BucketAlreadyOwnedByYou).into()),
    }
}

fn new_bucket(call: &Call<'_>, input: &CreateBucketRequest, region: Region) -> BucketRecord {
    BucketRecord {
        tags: tags::records(initial_tags(input)),
        ..default_record(
            call.core,
            call.caller.account,
            region,
            input.bucket.as_str(),
        )
    }
}

/// Returns the record of a private bucket with a new ID.
pub(super) fn default_record(
    core: &Core,
    account: AccountId,
    region: Region,
    name: &str,
) -> BucketRecord {
    let env = &core.env;
    BucketRecord {
        account,
        region,
        name: name.to_owned(),
        id: hex::encode(&env.random_bytes::<16>()),
        created: env.clock.now().into(),
        encryption: encryption::default_rule(core),
        policy: None,
        public_access: Some(PublicAccessRecord::ALL),
        ownership: Some(OwnershipRecord::BucketOwnerEnforced),
        tags: Vec::new(),
        versioning: VersioningRecord::Never,
        tags_decide: false,
        cors: None,
        requires_binding: Some(true),
    }
}

fn created(record: &BucketRecord) -> CreateBucketOutput {
    CreateBucketOutput {
        location: Some(format!("/{}", record.name).into()),
        bucket_arn: Some(bucket_arn(&record.region, &record.name).into()),
    }
}

/// S3 API, DeleteBucket.
pub(crate) struct DeleteBucket;

impl Operation for DeleteBucket {
    type Input = DeleteBucketRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteBucketRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (call, owner) = (request.call(), request.bucket()?.record.account);
        // A new bucket of this name must not lose its keys with those of this one.
        let (_turn, request) =
            request::lock_and_reauthorize(request, super::BUCKETS_LOCK, &owner).await?;
        let bucket = request.bucket()?;
        request
            .commit(Changes::default().delete_bucket(bucket))
            .await?;
        if !call.is_dry_run
            && let Err(failure) = used_keys::remove_all(call.core, owner, &bucket.arn()).await
        {
            tracing::warn!(%failure, "cannot forget the keys of a deleted bucket");
        }
        Ok(NoOutput)
    }
}

/// S3 API, HeadBucket.
pub(crate) struct HeadBucket;

impl Operation for HeadBucket {
    type Input = HeadBucketRequest;
    type Output = HeadBucketOutput;

    fn targets(input: &HeadBucketRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<HeadBucketOutput, Failure> {
        let bucket = request.bucket()?;
        Ok(HeadBucketOutput {
            bucket_arn: Some(bucket.arn().into()),
            bucket_region: Some(bucket.record.region.as_str().into()),
            access_point_alias: Some(AccessPointAlias(false)),
        })
    }
}

/// S3 API, GetBucketLocation. Buckets in us-east-1 have no location constraint.
pub(crate) struct GetBucketLocation;

impl Operation for GetBucketLocation {
    type Input = GetBucketLocationRequest;
    type Output = GetBucketLocationOutput;

    fn targets(input: &GetBucketLocationRequest) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetBucketLocationOutput, Failure> {
        let region = request.bucket()?.record.region.as_str();
        Ok(GetBucketLocationOutput {
            location_constraint: (region != DEFAULT_REGION).then(|| region.into()),
        })
    }
}

/// S3 API, ListBuckets. Buckets are sorted by name, and paginated only if the caller sets a limit.
pub(crate) struct ListBuckets;

impl Operation for ListBuckets {
    type Input = ListBucketsRequest;
    type Output = ListBucketsOutput;

    fn targets(_: &ListBucketsRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListBucketsOutput, Failure> {
        let (input, account) = (request.input(), request.caller().account);
        let list = format!("{account} buckets");
        let after = input.continuation_token.as_ref();
        let after = after
            .map(|token| decode_token(&list, token.as_str()))
            .transpose()?;
        let records = &request.core().records;
        let read =
            |after: Option<&Cursor>, limit| records.list_owned_buckets(&account, after, limit);
        let mut owned = scan::all(read).await?;
        let prefix = input.prefix.as_ref().map(|prefix| prefix.as_str());
        let region = input.bucket_region.as_ref().map(|region| region.as_str());
        owned.retain(|bucket| {
            prefix.is_none_or(|prefix| bucket.name.starts_with(prefix))
                && region.is_none_or(|region| bucket.region.as_str() == region)
                && after.as_ref().is_none_or(|after| bucket.name > *after)
        });
        owned.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        let limit = input.max_buckets.map_or(BUCKETS_MAX, |MaxBuckets(limit)| {
            usize::try_from(limit).unwrap_or(BUCKETS_MAX)
        });
        let last = page_tokens::truncate(&mut owned, limit);
        let token =
            last.map(|last| page_tokens::issue_bytes(list.as_bytes(), last.name.as_bytes()).into());
        // S3 API, Bucket: the Region is included only if the request has a parameter.
        let has_no_parameters = *input == ListBucketsRequest::default();
        let buckets = owned.iter().map(|bucket| ApiBucket {
            name: Some(bucket.name.as_str().into()),
            creation_date: Some(CreationDate(bucket.created.into())),
            bucket_region: (!has_no_parameters).then(|| bucket.region.as_str().into()),
            bucket_arn: Some(bucket_arn(&bucket.region, &bucket.name).into()),
        });
        Ok(ListBucketsOutput {
            buckets: Some(Buckets(buckets.collect())),
            owner: Some(owner(&account)),
            continuation_token: token,
            prefix: input.prefix.clone(),
        })
    }
}

/// Decodes a continuation token. Fails with InvalidArgument.
fn decode_token(list: &str, token: &str) -> Result<String, Failure> {
    let name = page_tokens::position_bytes(list.as_bytes(), token);
    let name = name.and_then(|name| String::from_utf8(name).ok());
    name.ok_or_else(|| refuse_with(Code::InvalidArgument, text::INVALID_CONTINUATION_TOKEN))
}

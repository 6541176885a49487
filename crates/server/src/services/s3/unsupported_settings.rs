//! Settings of buckets that nobody can make here. Terraform reads them all, so each is told as on AWS of a bucket that never had one.

use std::marker::PhantomData;

use strongroom_aws::s3::Code;
use strongroom_aws::s3::shapes::{
    BucketInput, GetBucketLifecycleConfigurationRequest, GetBucketReplicationRequest,
    GetBucketWebsiteRequest, GetObjectLockConfigurationRequest,
};
use strongroom_aws::shape::{NoOutput, Shape};

use super::bucket_operation::targets;
use crate::access::authorize::{Authorized, Operation, Target};
use crate::failure::{Failure, refuse_with};

/// An operation that tells of a setting that it is empty.
pub(in crate::services) struct EmptySetting<I>(PhantomData<I>);

impl<I: BucketInput + Shape + Send + Sync + 'static> Operation for EmptySetting<I> {
    type Input = I;
    type Output = NoOutput;

    fn targets(input: &I) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(_: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        Ok(NoOutput)
    }
}

/// An operation that tells of a setting that it is not there.
pub(in crate::services) struct MissingSetting<I>(PhantomData<I>);

/// A request for a setting that no bucket has.
pub(in crate::services) trait MissingSettingInput: BucketInput {
    /// What is answered.
    const CODE: Code;
}

macro_rules! missing_settings {
    ($($request:ident $code:ident;)*) => {
        $(impl MissingSettingInput for $request {
            const CODE: Code = Code::$code;
        })*
    };
}

missing_settings! {
    GetBucketLifecycleConfigurationRequest NoSuchLifecycleConfiguration;
    GetBucketReplicationRequest ReplicationConfigurationNotFoundError;
    GetBucketWebsiteRequest NoSuchWebsiteConfiguration;
    GetObjectLockConfigurationRequest ObjectLockConfigurationNotFoundError;
}

impl<I: MissingSettingInput + Shape + Send + Sync + 'static> Operation for MissingSetting<I> {
    type Input = I;
    type Output = NoOutput;

    fn targets(input: &I) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(_: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        Err(refuse_with(I::CODE, I::CODE.message()))
    }
}

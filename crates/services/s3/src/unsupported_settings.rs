//! Bucket settings that Strongroom does not support. Terraform reads them all, so each responds as
//! AWS does for a bucket on which the setting was never configured.

use std::marker::PhantomData;

use strongroom_aws::s3::Code;
use strongroom_aws::s3::shapes::{
    BucketInput, GetBucketLifecycleConfigurationRequest, GetBucketReplicationRequest,
    GetBucketWebsiteRequest, GetObjectLockConfigurationRequest,
};
use strongroom_aws::shape::{NoOutput, Shape};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};

use super::bucket_operation::targets;

/// An operation that returns an empty configuration.
pub(crate) struct EmptySetting<I>(PhantomData<I>);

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

/// An operation that fails because the configuration does not exist.
pub(crate) struct MissingSetting<I>(PhantomData<I>);

/// The input of a [`MissingSetting`] operation.
pub(crate) trait MissingSettingInput: BucketInput {
    /// The error to return.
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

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
    /// The name of the feature, for the message.
    const FEATURE: &'static str;
}

macro_rules! missing_settings {
    ($($request:ident $code:ident $feature:literal;)*) => {
        $(impl MissingSettingInput for $request {
            const CODE: Code = Code::$code;
            const FEATURE: &'static str = $feature;
        })*
    };
}

missing_settings! {
    GetBucketLifecycleConfigurationRequest NoSuchLifecycleConfiguration "lifecycle rules";
    GetBucketReplicationRequest ReplicationConfigurationNotFoundError "replication";
    GetBucketWebsiteRequest NoSuchWebsiteConfiguration "websites";
    GetObjectLockConfigurationRequest ObjectLockConfigurationNotFoundError "Object Lock";
}

impl<I: MissingSettingInput + Shape + Send + Sync + 'static> Operation for MissingSetting<I> {
    type Input = I;
    type Output = NoOutput;

    fn targets(input: &I) -> Vec<Target<'_>> {
        targets(input)
    }

    async fn run(_: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (missing, feature) = (I::CODE.message(), I::FEATURE);
        let message = format!("{missing}. Strongroom does not support {feature}.");
        Err(refuse_with(I::CODE, message))
    }
}

//! The requests for which the gateway calls KMS with its caller's permissions.

use strongroom_aws::s3::KEY_CACHE_TIME;
use strongroom_core::access::needs::{Needs, Unrecorded};

pub(crate) const NEEDS: Needs = Needs {
    actions: &[
        "s3:GetObject",
        "s3:GetObjectAttributes",
        "s3:GetObjectVersion",
        "s3:GetObjectVersionAttributes",
        "s3:ListMultipartUploadParts",
        "s3:PutObject",
        "s3:UpdateObjectEncryption",
    ],
    kms_actions: None,
    // A multipart upload, a read and a change of key can each use the data key that S3 generated.
    unrecorded: &[spared("kms:Decrypt"), spared("kms:ReEncryptFrom")],
    cache_time: KEY_CACHE_TIME,
    ..Needs::NONE
};

const fn spared(checked: &'static str) -> Unrecorded {
    Unrecorded {
        recorded: "kms:GenerateDataKey",
        checked,
        is_on_same_key: true,
    }
}

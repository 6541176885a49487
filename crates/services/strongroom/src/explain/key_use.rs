//! The call of KMS that a service makes with its caller's permissions for a current version.

use std::sync::Arc;

use strongroom_aws::kms::EncryptionContextType;
use strongroom_core::access::needs::{KeyNeed, key_with_arn};
use strongroom_core::call::Source;
use strongroom_core::failure::Failure;
use strongroom_core::kms::Kms;
use strongroom_core::request::nested;
use strongroom_core::storage::key::Key;

use super::asked::Resource;

pub(crate) struct KeyUse {
    pub action: &'static str,
    /// Permission on any one of them suffices. Deleted keys are left out.
    pub keys: Vec<Arc<Key>>,
    pub source: Source,
    pub context: EncryptionContextType,
}

impl KeyUse {
    pub(crate) fn new(kms: &Kms, resource: &Resource, need: &KeyNeed) -> Result<Self, Failure> {
        let (mut keys, mut context) = (Vec::new(), EncryptionContextType::default());
        for arn in need.versions.first().into_iter().flatten() {
            keys.extend(key_with_arn(&kms.records, arn)?);
        }
        for (name, value) in &need.context {
            context.0.insert((*name).into(), value.as_str().into());
        }
        Ok(Self {
            action: need.action,
            keys,
            source: nested::source(&format!("{}.amazonaws.com", resource.service())),
            context,
        })
    }
}

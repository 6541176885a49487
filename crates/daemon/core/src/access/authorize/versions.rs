//! Authorizes the use of an [earlier version](key_versions) of a transit key: a KMS key that is
//! used through Vault's transit API.

use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::text::Where;
use strongroom_aws::transit::version_alias;

use super::{Keys, ResourceRef, TargetCheck, Verdict};
use crate::access::key_versions;
use crate::failure::{Failure, refuse_with};
use crate::storage::key::{Key, USABLE};

impl<'r> TargetCheck<'r, '_> {
    /// Looks up and authorizes an earlier `version` of `named`, the key that the request names as
    /// `alias`.
    ///
    /// The caller is already authorized on `named`, so the caller's policies need not also allow
    /// the earlier version. A Deny, a guardrail or the version's own key policy can still refuse
    /// the version.
    pub(super) fn version_of(
        &self,
        named: Arc<Key>,
        alias: &str,
        version: u32,
    ) -> Result<Arc<Key>, Failure> {
        let named = self.call.core.as_of_now(named);
        named.require_state(USABLE)?;
        let found = key_versions::find(&self.call.core.records, &named, alias, version)?;
        let key = found.ok_or_else(|| {
            refuse_with(
                KmsException::NotFound,
                format!("the key has no version {version}"),
            )
        })?;
        self.call.note_key(&key);
        let resource_ref = ResourceRef::Key(&key);
        let fill = |keys: &mut Keys<'r>| {
            // `self.fill` sets this condition key too, but the value that is added first takes
            // precedence.
            keys.one("kms:requestalias", version_alias(alias, version));
            (self.fill)(keys);
        };
        match self.requester.decide(self.action, &resource_ref, &fill)? {
            Verdict::Denied(denial) if !denial.is_of_callers_side() => {
                self.note_denial(self.action, &resource_ref, &denial.0, &fill);
                Err(self
                    .requester
                    .refusal(self.action, Where::Resource(&key.arn), &denial))
            }
            Verdict::Denied(_) | Verdict::Allowed => Ok(key),
        }
    }
}

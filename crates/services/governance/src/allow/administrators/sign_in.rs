//! Decides whether a changed trust policy still admits a caller who signed in through an identity
//! provider. A session keeps only some claims of its token, so a changed condition on any other
//! claim counts as a loss.

use strongroom_core::identity::oidc::host_in_arn;
use strongroom_core::identity::{Caller, Role, role_arn};
use strongroom_core::storage::records::SessionClaimsRecord;
use strongroom_policy::{
    self as policy, CallerKind, Case, Context, ResourcePolicy, Undetermined, Values, allows_more,
};

use crate::allow::iam::PARTITION;

const SIGN_IN: &str = "sts:AssumeRoleWithWebIdentity";

/// The condition keys of the caller's next sign-in.
struct Claims<'c>(&'c SessionClaimsRecord);

/// Returns whether `after` admits `caller` as `before` did. They are two states of a role in the
/// caller's chain.
pub(super) fn is_kept(caller: &Caller, before: &Role, after: &Role) -> bool {
    if before.trust.is_same_for(&after.trust, &[SIGN_IN]) {
        return after.trust.could_allow(SIGN_IN);
    }
    // Only the first session of a chain names its provider.
    let session = caller.session.as_ref().map(|session| &session.record);
    let sign_in =
        session.and_then(|session| session.provider.as_ref().zip(session.claims.as_ref()));
    let Some((provider_arn, claims)) = sign_in else {
        return false;
    };
    let (arn, context) = (role_arn(PARTITION, &after.record.entity), Claims(claims));
    // A trust policy names a provider by its ARN or by its host.
    let names = [
        Some(provider_arn.as_str()),
        host_in_arn(caller, provider_arn),
    ];
    names.into_iter().flatten().all(|provider| {
        let old = Case {
            action: SIGN_IN,
            resource: policy::Resource {
                arn: Some(&arn),
                owner: caller.account,
            },
            caller: &policy::Caller {
                account: caller.account,
                arn: provider,
                kind: CallerKind::WebIdentity { provider },
            },
            context: &context,
            guardrails: &[],
            resource_policy: ResourcePolicy::Sole(&before.trust),
            identity: &[],
            boundary: None,
            session: None,
            grants: &[],
        };
        let new = Case {
            resource_policy: ResourcePolicy::Sole(&after.trust),
            ..old
        };
        // The change takes something away if undoing it would allow more.
        !allows_more(&new, &old)
    })
}

impl Context for Claims<'_> {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        match key.strip_prefix(self.0.key_prefix.as_str()) {
            Some("aud") => Ok(Values::One(self.0.audience.as_str().into())),
            Some("sub") => Ok(Values::One(self.0.subject.as_str().into())),
            _ => Err(Undetermined),
        }
    }
}

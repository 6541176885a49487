//! Collects the inputs of an authorization decision: the caller's policies, the resource's policy
//! and grants, and the request's condition keys. The crate `strongroom_policy` evaluates them.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::sync::LazyLock;

use strongroom_aws::error::Refusal;
use strongroom_aws::text::Where;
use strongroom_base::id::{AccountId, Region};
use strongroom_policy::{
    self as policy, Applicable, Case, CompiledPolicy, Decision, Denial, Grammar, GrantMatch,
    MapContext, Matched, Outcome, PolicyType, ResourcePolicy,
};

use super::conditions::{Keys, RequestContext};
use super::denial;
use crate::access::grants;
use crate::call::{Call, Source};
use crate::failure::{Cause, Failure};
use crate::identity::{Caller, CallerPolicies, Identity, Named, compile, policies_of};
use crate::storage::buckets::Bucket;
use crate::storage::key::Key;
use crate::storage::records::{GrantId, GrantRecord, PolicyKind, TagRecord};
use crate::unsealed::Core;

/// The actions that the bucket owner's root may always perform, regardless of the bucket policy.
const OF_BUCKET_POLICIES: &[&str] = &[
    "s3:DeleteBucketPolicy",
    "s3:GetBucketPolicy",
    "s3:PutBucketPolicy",
];

/// A caller with its policies and the origin of its request.
pub struct Requester<'r> {
    /// The state of the unsealed server.
    pub core: &'r Core,
    /// The principal.
    pub caller: Cow<'r, Caller>,
    /// The Region called.
    pub region: &'r Region,
    /// Where the request came from.
    pub source: &'r Source,
    /// The caller's policies when this value was created.
    pub policies: CallerPolicies,
    /// The IDs of the grants whose grant tokens the request contains.
    pub shown: &'r [GrantId],
    /// For a simulated request, condition keys whose values take precedence over the real ones.
    pub stated: Option<&'r MapContext>,
}

/// The resource of an authorization decision, with its policy if it has one.
#[derive(Clone, Copy)]
pub enum ResourceRef<'t> {
    /// A resource in the caller's account to which only identity policies apply: its ARN or `*`,
    /// and its tags.
    Own(&'t str, &'t [TagRecord]),
    /// A resource that will be created in another Region of the caller's account, and has no ARN
    /// yet.
    OwnIn(&'t Region),
    /// A resource whose own policy must allow access, as a role's trust policy must: its ARN,
    /// owner, policy and tags.
    Guarded(&'t str, AccountId, &'t CompiledPolicy, &'t [TagRecord]),
    /// A key, its policy and its grants.
    Key(&'t Key),
    /// A key, evaluated with this policy instead of its stored one, and without its grants.
    KeyUnder(&'t Key, &'t CompiledPolicy),
    /// A bucket or an object in it, by ARN. The bucket policy can allow access that identity
    /// policies do not.
    InBucket(&'t str, &'t Bucket),
    /// A resource with a policy that can share it: its ARN, owner, policy and tags. A caller from
    /// another account also needs permission from that account.
    Shared(&'t str, AccountId, &'t CompiledPolicy, &'t [TagRecord]),
}

impl ResourceRef<'_> {
    /// Returns whether `action` would sign with the key of a certificate authority. No policy and no
    /// grant allows that, because it would bypass the CA's templates, records and permissions.
    pub(crate) fn is_reserved(&self, action: &str) -> bool {
        matches!(self, Self::Key(key) if key.record.certificate_authority.is_some())
            && action.eq_ignore_ascii_case("kms:Sign")
    }

    /// Returns the ARN, or `None` if there is no specific resource.
    pub(crate) fn arn(&self) -> Option<&str> {
        match self {
            Self::Own("*", _) | Self::OwnIn(_) => None,
            Self::Own(arn, _)
            | Self::Guarded(arn, _, _, _)
            | Self::InBucket(arn, _)
            | Self::Shared(arn, ..) => Some(arn),
            Self::Key(key) | Self::KeyUnder(key, _) => Some(key.arn.as_str()),
        }
    }
}

/// The result of an authorization decision.
pub enum Verdict {
    /// The request is allowed.
    Allowed,
    /// The request is denied.
    Denied(Denied),
}

/// The reason for a denial.
pub struct Denied(pub Denial);

impl Denied {
    /// Returns whether the resource's owner allows the request, and only the caller's own policies
    /// lack an Allow.
    pub fn is_of_callers_side(&self) -> bool {
        match self.0 {
            Denial::Missing(PolicyType::Identity | PolicyType::Boundary | PolicyType::Session) => {
                true
            }
            Denial::Missing(PolicyType::Guardrail | PolicyType::Resource)
            | Denial::Explicit(_)
            | Denial::Undetermined => false,
        }
    }
}

impl<'r> Requester<'r> {
    /// Loads the current identity and policies of the caller of `call`.
    pub fn of_call(call: &'r Call<'r>) -> Result<Self, Failure> {
        let caller = call.caller.now(&call.core.records)?;
        Ok(Self {
            core: call.core,
            region: &call.region,
            source: &call.source,
            policies: policies_of(&call.core.records, &caller)?,
            caller,
            shown: call.shown_grants(),
            stated: None,
        })
    }

    /// Authorizes `action` on `resource_ref`. `fill` adds the condition keys of the request.
    pub fn decide<'i>(
        &self,
        action: &str,
        resource_ref: &ResourceRef<'_>,
        fill: &dyn Fn(&mut Keys<'i>),
    ) -> Result<Verdict, Failure> {
        if self.is_unrestricted_owner_root(resource_ref) && !resource_ref.is_reserved(action) {
            return Ok(Verdict::Allowed);
        }
        let (decision, _) = self.explain(action, resource_ref, fill)?;
        Ok(verdict(&decision))
    }

    /// As [`Self::decide`], but also returns the matching statements and the deciding grant, if
    /// any.
    pub fn explain<'i>(
        &self,
        action: &str,
        resource_ref: &ResourceRef<'_>,
        fill: &dyn Fn(&mut Keys<'i>),
    ) -> Result<(Decision, Option<GrantId>), Failure> {
        if self.is_blocked_as_public(resource_ref) || resource_ref.is_reserved(action) {
            let missing = Decision {
                outcome: Outcome::Denied(Denial::Missing(PolicyType::Resource)),
                matched: Matched::default(),
            };
            return Ok((missing, None));
        }
        let context = self.context(action, resource_ref, fill);
        let key_policy = match resource_ref {
            ResourceRef::Key(key) => Some(self.core.records.key_policy(key)?),
            ResourceRef::Own(..)
            | ResourceRef::OwnIn(_)
            | ResourceRef::Guarded(..)
            | ResourceRef::KeyUnder(..)
            | ResourceRef::InBucket(..)
            | ResourceRef::Shared(..) => None,
        };
        let resource_policy = self.resource_policy(action, resource_ref, key_policy.as_deref());
        let decision = self.case(action, resource_ref, &context, resource_policy, &[]);
        let ResourceRef::Key(key) = resource_ref else {
            return Ok((decision, None));
        };
        if !could_be_granted(&decision) {
            return Ok((decision, None));
        }
        let (ids, grants): (Vec<_>, Vec<_>) = grants::matching(self, key, action, &context)?
            .into_iter()
            .unzip();
        if grants.is_empty() {
            return Ok((decision, None));
        }
        let decision = self.case(action, resource_ref, &context, resource_policy, &grants);
        let decided = decision.matched.grant.and_then(|index| ids.get(index));
        Ok((decision, decided.copied()))
    }

    /// Passes the request for `action` on `resource_ref` to `select`, with its policies but without
    /// grants, and returns the policy statements that `select` picks.
    pub fn statements(
        &self,
        action: &str,
        resource_ref: &ResourceRef<'_>,
        context: &RequestContext<'_, '_>,
        select: fn(&Case<'_>) -> Vec<Applicable>,
    ) -> Result<Vec<Applicable>, Failure> {
        let key_policy = match resource_ref {
            ResourceRef::Key(key) => Some(self.core.records.key_policy(key)?),
            _ => None,
        };
        let resource_policy = self.resource_policy(action, resource_ref, key_policy.as_deref());
        Ok(self.evaluate(action, resource_ref, context, resource_policy, &[], select))
    }

    fn resource_policy<'p>(
        &self,
        action: &str,
        resource_ref: &ResourceRef<'p>,
        key_policy: Option<&'p CompiledPolicy>,
    ) -> ResourcePolicy<'p> {
        match (*resource_ref, key_policy) {
            (ResourceRef::Guarded(_, _, policy, _) | ResourceRef::KeyUnder(_, policy), _) => {
                ResourcePolicy::Sole(policy)
            }
            (ResourceRef::InBucket(_, bucket), _) => match &bucket.policy {
                Some(policy) if !self.may_always(action, bucket) => ResourcePolicy::Beside(policy),
                _ => ResourcePolicy::None,
            },
            (ResourceRef::Shared(_, _, policy, _), _) => ResourcePolicy::Beside(policy),
            (_, Some(policy)) => ResourcePolicy::Sole(policy),
            (_, None) => ResourcePolicy::None,
        }
    }

    /// Authorizes the retirement of a grant, whose own terms name who may retire it.
    pub(crate) fn decide_retire<'g>(
        &self,
        action: &str,
        key: &Key,
        grant: &'g GrantRecord,
    ) -> Result<Verdict, Failure> {
        let resource_ref = ResourceRef::Key(key);
        let fill = |keys: &mut Keys<'g>| keys.constraints_of(&grant.terms);
        let context = self.context(action, &resource_ref, &fill);
        let speaks = grants::retiring(self, grant);
        // A key policy cannot allow RetireGrant, so it is not evaluated.
        let nobody = ResourcePolicy::Sole(compiled_nobody()?);
        let decision = self.case(action, &resource_ref, &context, nobody, speaks.as_slice());
        Ok(verdict(&decision))
    }

    /// Requires `action` on `resource_ref` for `call`, and notes any denial for the call's audit
    /// record. Errors: `AccessDeniedException`, whose message names the resource as `place` says.
    pub fn require<'i>(
        &self,
        call: &Call<'_>,
        action: &str,
        (resource_ref, place): (&ResourceRef<'_>, Where<'_>),
        fill: &dyn Fn(&mut Keys<'i>),
    ) -> Result<(), Failure> {
        match self.decide(action, resource_ref, fill)? {
            Verdict::Allowed => Ok(()),
            Verdict::Denied(denied) => {
                call.note_denial(self.describe(action, resource_ref, &denied.0, fill));
                Err(self.refusal(action, place, &denied))
            }
        }
    }

    /// Returns the AccessDeniedException for this denial of `action`.
    pub fn refusal(&self, action: &str, place: Where<'_>, denied: &Denied) -> Failure {
        let arn = &self.caller.arn;
        let refusal: Refusal = denial::refusal(arn, action, place, &denied.0, &self.policies.own);
        refusal.into()
    }

    /// Returns whether evaluation can be skipped: the caller is the owner's root, without a
    /// guardrail or session policy, and the resource has no policy or the default key policy.
    fn is_unrestricted_owner_root(&self, resource_ref: &ResourceRef<'_>) -> bool {
        let guardrail = self.policies.guardrail.as_deref();
        let is_free = matches!(self.caller.identity, Identity::Root)
            && guardrail.is_some_and(|guardrail| guardrail.0.is_none())
            && self.policies.own.session.is_none();
        is_free
            && match resource_ref {
                ResourceRef::Own(..) | ResourceRef::OwnIn(_) => true,
                ResourceRef::Guarded(..) | ResourceRef::KeyUnder(..) | ResourceRef::Shared(..) => {
                    false
                }
                ResourceRef::InBucket(_, bucket) => {
                    bucket.record.account == self.caller.account && bucket.policy.is_none()
                }
                ResourceRef::Key(key) => {
                    key.name.account == self.caller.account
                        && matches!(
                            key.record.policy,
                            PolicyKind::Default | PolicyKind::EquivalentToDefault
                        )
                }
            }
    }

    /// S3 API, PutBucketPolicy: the owner's root can always read, replace and delete the bucket
    /// policy.
    fn may_always(&self, action: &str, bucket: &Bucket) -> bool {
        matches!(self.caller.identity, Identity::Root)
            && bucket.record.account == self.caller.account
            && OF_BUCKET_POLICIES.contains(&action)
    }

    /// S3 User Guide, "Blocking public access": if a bucket with a public policy has
    /// `RestrictPublicBuckets`, only services and the owner's account have access.
    fn is_blocked_as_public(&self, resource_ref: &ResourceRef<'_>) -> bool {
        let ResourceRef::InBucket(_, bucket) = resource_ref else {
            return false;
        };
        let is_outside = match self.caller.identity {
            Identity::Service => false,
            Identity::Anonymous => true,
            _ => self.caller.account != bucket.record.account,
        };
        is_outside && bucket.is_restricted()
    }

    /// Returns the condition keys of a request for `action` on `resource_ref`.
    pub fn context<'c, 'i>(
        &'c self,
        action: &'c str,
        resource_ref: &ResourceRef<'c>,
        fill: &'c dyn Fn(&mut Keys<'i>),
    ) -> RequestContext<'c, 'i> {
        let (key, resource_tags): (_, &[TagRecord]) = match *resource_ref {
            ResourceRef::Key(key) | ResourceRef::KeyUnder(key, _) => (Some(key), &[]),
            ResourceRef::Own(_, tags)
            | ResourceRef::Guarded(_, _, _, tags)
            | ResourceRef::Shared(_, _, _, tags) => (None, tags),
            // S3 API, PutBucketAbac: bucket tags are condition keys only if ABAC is enabled.
            ResourceRef::InBucket(_, bucket) if bucket.record.tags_decide => {
                (None, &bucket.record.tags)
            }
            ResourceRef::OwnIn(_) | ResourceRef::InBucket(..) => (None, &[]),
        };
        let region = match *resource_ref {
            ResourceRef::OwnIn(region) => region,
            // A replica's policy is evaluated in the replica's Region.
            ResourceRef::KeyUnder(key, _) => &key.name.region,
            ResourceRef::Own(..)
            | ResourceRef::Guarded(..)
            | ResourceRef::Key(_)
            | ResourceRef::InBucket(..)
            | ResourceRef::Shared(..) => self.region,
        };
        RequestContext {
            core: self.core,
            action,
            caller: &self.caller,
            region,
            source: self.source,
            owner: self.owner(resource_ref),
            key,
            resource_tags,
            fill,
            filled: OnceCell::new(),
            attested: OnceCell::new(),
            stated: self.stated,
        }
    }

    fn owner(&self, resource_ref: &ResourceRef<'_>) -> AccountId {
        match resource_ref {
            ResourceRef::Own(..) | ResourceRef::OwnIn(_) => self.caller.account,
            ResourceRef::Guarded(_, owner, _, _) | ResourceRef::Shared(_, owner, _, _) => *owner,
            ResourceRef::Key(key) | ResourceRef::KeyUnder(key, _) => key.name.account,
            ResourceRef::InBucket(_, bucket) => bucket.record.account,
        }
    }

    fn case(
        &self,
        action: &str,
        resource_ref: &ResourceRef<'_>,
        context: &RequestContext<'_, '_>,
        resource_policy: ResourcePolicy<'_>,
        grants: &[GrantMatch],
    ) -> Decision {
        self.evaluate(
            action,
            resource_ref,
            context,
            resource_policy,
            grants,
            policy::decide,
        )
    }

    /// Passes the request and the policies that bear on it to `evaluate`.
    pub fn evaluate<T>(
        &self,
        action: &str,
        resource_ref: &ResourceRef<'_>,
        context: &dyn policy::Context,
        resource_policy: ResourcePolicy<'_>,
        grants: &[GrantMatch],
        evaluate: impl FnOnce(&Case<'_>) -> T,
    ) -> T {
        let guardrail = self.policies.guardrail.as_deref();
        let guardrail = guardrail.and_then(|guardrail| guardrail.0.as_ref());
        let identity = compiled(&self.policies.own.identity);
        let session = self.policies.own.session.as_deref().map(compiled);
        evaluate(&Case {
            action,
            resource: policy::Resource {
                arn: resource_ref.arn(),
                owner: self.owner(resource_ref),
            },
            caller: &self.caller.principal(),
            context,
            guardrails: guardrail.as_slice(),
            resource_policy,
            identity: &identity,
            boundary: self
                .policies
                .own
                .boundary
                .as_ref()
                .map(|named| &*named.policy),
            session: session.as_deref(),
            grants,
        })
    }
}

/// A policy whose only statement has no action, and so never matches.
fn compiled_nobody() -> Result<&'static CompiledPolicy, Cause> {
    static NOBODY: LazyLock<Option<CompiledPolicy>> = LazyLock::new(|| {
        let document = r#"{"Statement":{"Effect":"Deny","Principal":"*"}}"#;
        compile(document, Grammar::Key).ok()
    });
    NOBODY
        .as_ref()
        .ok_or(Cause::Invariant("the empty policy does not compile"))
}

fn compiled(policies: &[Named]) -> Vec<&CompiledPolicy> {
    policies.iter().map(|named| &*named.policy).collect()
}

/// Returns whether a grant could change the decision. It can supply a missing Allow, but cannot
/// override a Deny or a guardrail.
fn could_be_granted(decision: &Decision) -> bool {
    match decision.outcome {
        Outcome::Denied(Denial::Missing(
            PolicyType::Resource
            | PolicyType::Identity
            | PolicyType::Boundary
            | PolicyType::Session,
        )) => true,
        Outcome::Denied(
            Denial::Missing(PolicyType::Guardrail) | Denial::Explicit(_) | Denial::Undetermined,
        )
        | Outcome::Allowed => false,
    }
}

fn verdict(decision: &Decision) -> Verdict {
    match &decision.outcome {
        Outcome::Allowed => Verdict::Allowed,
        Outcome::Denied(denial) => Verdict::Denied(Denied(*denial)),
    }
}

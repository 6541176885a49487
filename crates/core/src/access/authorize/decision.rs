//! Brings together what a decision rests on: the caller's policies, the policy and the grants of a key, the
//! condition keys of the request. What they amount to is decided in `policy`.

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
use crate::kms::Kms;
use crate::storage::buckets::Bucket;
use crate::storage::key::Key;
use crate::storage::records::{GrantId, GrantRecord, PolicyKind, TagRecord};

/// What the root of a bucket's owner can do whatever the bucket's policy says.
const OF_BUCKET_POLICIES: &[&str] = &[
    "s3:DeleteBucketPolicy",
    "s3:GetBucketPolicy",
    "s3:PutBucketPolicy",
];

/// Who asks, from where, and every policy of the caller's.
pub struct Requester<'r> {
    /// The service.
    pub kms: &'r Kms,
    /// Who asks.
    pub caller: Cow<'r, Caller>,
    /// The Region called.
    pub region: &'r Region,
    /// Where the request came from.
    pub source: &'r Source,
    /// The caller's policies, as they were when the request came.
    pub policies: CallerPolicies,
    /// The grants whose tokens the request has.
    pub shown: &'r [GrantId],
    /// Condition keys that come before all others, of questions that are no requests.
    pub stated: Option<&'r MapContext>,
}

/// What a decision is about.
#[derive(Clone, Copy)]
pub enum Thing<'t> {
    /// Something of the caller's account that only identity policies speak of: its ARN, or `*`, and its tags.
    Own(&'t str, &'t [TagRecord]),
    /// What is to be made in another Region of the caller's account, which has no ARN yet.
    OwnIn(&'t Region),
    /// Something whose policy alone lets anybody in, as a role's trust policy does: its ARN, owner and tags.
    Guarded(&'t str, AccountId, &'t CompiledPolicy, &'t [TagRecord]),
    /// A key, its policy and its grants.
    Key(&'t Key),
    /// A key as it would be under this policy, without grants.
    KeyUnder(&'t Key, &'t CompiledPolicy),
    /// A bucket or something in it, by ARN. Its policy lets in whom those of identities do not.
    InBucket(&'t str, &'t Bucket),
    /// Something of another account that its policy shares, by ARN, with its owner and tags. The caller's account must let it, too.
    Shared(&'t str, AccountId, &'t CompiledPolicy, &'t [TagRecord]),
}

impl Thing<'_> {
    /// Returns whether `action` would sign with the key of a certificate authority. No policy and no
    /// grant allows that, because it would bypass the CA's templates, records and permissions.
    pub(crate) fn is_reserved(&self, action: &str) -> bool {
        matches!(self, Self::Key(key) if key.record.certificate_authority.is_some())
            && action.eq_ignore_ascii_case("kms:Sign")
    }

    /// Its ARN; `None` of nothing in particular.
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

/// The end of a decision.
pub enum Verdict {
    /// The caller may.
    Allowed,
    /// The caller may not, and why.
    Denied(Denied),
}

/// Why a caller may not.
pub struct Denied(pub Denial);

impl Denied {
    /// Whether the owner of the resource lets the caller in and only the caller's own side does not.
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
    /// What `call` asks with.
    pub fn of_call(call: &'r Call<'r>) -> Result<Self, Failure> {
        let caller = call.caller.now(&call.kms.records)?;
        Ok(Self {
            kms: call.kms,
            region: &call.region,
            source: &call.source,
            policies: policies_of(&call.kms.records, &caller)?,
            caller,
            shown: call.shown_grants(),
            stated: None,
        })
    }

    /// Decides on `action`; `fill` says what condition keys the request has.
    pub fn decide<'i>(
        &self,
        action: &str,
        thing: &Thing<'_>,
        fill: &dyn Fn(&mut Keys<'i>),
    ) -> Result<Verdict, Failure> {
        if self.is_root_at_home(thing) && !thing.is_reserved(action) {
            return Ok(Verdict::Allowed);
        }
        let (decision, _) = self.explain(action, thing, fill)?;
        Ok(verdict(&decision))
    }

    /// Decides on `action`, and says which statements took part and which grant decided, if one did.
    pub fn explain<'i>(
        &self,
        action: &str,
        thing: &Thing<'_>,
        fill: &dyn Fn(&mut Keys<'i>),
    ) -> Result<(Decision, Option<GrantId>), Failure> {
        if self.is_kept_out(thing) || thing.is_reserved(action) {
            let missing = Decision {
                outcome: Outcome::Denied(Denial::Missing(PolicyType::Resource)),
                matched: Matched::default(),
            };
            return Ok((missing, None));
        }
        let context = self.context(action, thing, fill);
        let key_policy = match thing {
            Thing::Key(key) => Some(self.kms.records.key_policy(key)?),
            Thing::Own(..)
            | Thing::OwnIn(_)
            | Thing::Guarded(..)
            | Thing::KeyUnder(..)
            | Thing::InBucket(..)
            | Thing::Shared(..) => None,
        };
        let resource_policy = self.resource_policy(action, thing, key_policy.as_deref());
        let decision = self.case(action, thing, &context, resource_policy, &[]);
        let Thing::Key(key) = thing else {
            return Ok((decision, None));
        };
        if !could_be_granted(&decision) {
            return Ok((decision, None));
        }
        let (ids, grants): (Vec<_>, Vec<_>) = grants::speaking_for(self, key, action, &context)?
            .into_iter()
            .unzip();
        if grants.is_empty() {
            return Ok((decision, None));
        }
        let decision = self.case(action, thing, &context, resource_policy, &grants);
        let decided = decision.matched.grant.and_then(|index| ids.get(index));
        Ok((decision, decided.copied()))
    }

    /// Returns the statements that `select` finds for `action` on `thing`.
    pub fn statements(
        &self,
        action: &str,
        thing: &Thing<'_>,
        context: &RequestContext<'_, '_>,
        select: fn(&Case<'_>) -> Vec<Applicable>,
    ) -> Result<Vec<Applicable>, Failure> {
        let key_policy = match thing {
            Thing::Key(key) => Some(self.kms.records.key_policy(key)?),
            _ => None,
        };
        let resource_policy = self.resource_policy(action, thing, key_policy.as_deref());
        Ok(self.evaluate(action, thing, context, resource_policy, &[], select))
    }

    fn resource_policy<'p>(
        &self,
        action: &str,
        thing: &Thing<'p>,
        key_policy: Option<&'p CompiledPolicy>,
    ) -> ResourcePolicy<'p> {
        match (*thing, key_policy) {
            (Thing::Guarded(_, _, policy, _) | Thing::KeyUnder(_, policy), _) => {
                ResourcePolicy::Sole(policy)
            }
            (Thing::InBucket(_, bucket), _) => match &bucket.policy {
                Some(policy) if !self.may_always(action, bucket) => ResourcePolicy::Beside(policy),
                _ => ResourcePolicy::None,
            },
            (Thing::Shared(_, _, policy, _), _) => ResourcePolicy::Beside(policy),
            (_, Some(policy)) => ResourcePolicy::Sole(policy),
            (_, None) => ResourcePolicy::None,
        }
    }

    /// Decides on the end of a grant, which says itself who may end it.
    pub(crate) fn decide_retire<'g>(
        &self,
        action: &str,
        key: &Key,
        grant: &'g GrantRecord,
    ) -> Result<Verdict, Failure> {
        let thing = Thing::Key(key);
        let fill = |keys: &mut Keys<'g>| keys.constraints_of(&grant.terms);
        let context = self.context(action, &thing, &fill);
        let speaks = grants::retiring(self, grant);
        // A key policy cannot let anybody retire a grant, so it is not asked.
        let nobody = ResourcePolicy::Sole(compiled_nobody()?);
        let decision = self.case(action, &thing, &context, nobody, speaks.as_slice());
        Ok(verdict(&decision))
    }

    /// Requires `action` on `thing` for `call`, and notes a denial there. Errors:
    /// AccessDeniedException, which names `place`.
    pub fn require<'i>(
        &self,
        call: &Call<'_>,
        action: &str,
        (thing, place): (&Thing<'_>, Where<'_>),
        fill: &dyn Fn(&mut Keys<'i>),
    ) -> Result<(), Failure> {
        match self.decide(action, thing, fill)? {
            Verdict::Allowed => Ok(()),
            Verdict::Denied(denied) => {
                call.note_denial(self.describe(action, thing, &denied.0, fill));
                Err(self.refusal(action, place, &denied))
            }
        }
    }

    /// The refusal of `action` for this reason.
    pub fn refusal(&self, action: &str, place: Where<'_>, denied: &Denied) -> Failure {
        let arn = &self.caller.arn;
        let refusal: Refusal = denial::refusal(arn, action, place, &denied.0, &self.policies.own);
        refusal.into()
    }

    /// The root of an account that nothing limits, before a policy that delegates everything and denies nothing.
    fn is_root_at_home(&self, thing: &Thing<'_>) -> bool {
        let guardrail = self.policies.guardrail.as_deref();
        let is_free = matches!(self.caller.identity, Identity::Root)
            && guardrail.is_some_and(|guardrail| guardrail.0.is_none())
            && self.policies.own.session.is_none();
        is_free
            && match thing {
                Thing::Own(..) | Thing::OwnIn(_) => true,
                Thing::Guarded(..) | Thing::KeyUnder(..) | Thing::Shared(..) => false,
                Thing::InBucket(_, bucket) => {
                    bucket.record.account == self.caller.account && bucket.policy.is_none()
                }
                Thing::Key(key) => {
                    key.name.account == self.caller.account
                        && matches!(
                            key.record.policy,
                            PolicyKind::Default | PolicyKind::EquivalentToDefault
                        )
                }
            }
    }

    /// S3 API, PutBucketPolicy: the owner's root can read, replace and delete the policy whatever it says.
    fn may_always(&self, action: &str, bucket: &Bucket) -> bool {
        matches!(self.caller.identity, Identity::Root)
            && bucket.record.account == self.caller.account
            && OF_BUCKET_POLICIES.contains(&action)
    }

    /// S3 User Guide, "Blocking public access", RestrictPublicBuckets: then only services and the owner's account are let in.
    fn is_kept_out(&self, thing: &Thing<'_>) -> bool {
        let Thing::InBucket(_, bucket) = thing else {
            return false;
        };
        let is_outside = match self.caller.identity {
            Identity::Service => false,
            Identity::Anonymous => true,
            _ => self.caller.account != bucket.record.account,
        };
        is_outside && bucket.is_restricted()
    }

    /// The condition keys of a request about `thing`.
    pub fn context<'c, 'i>(
        &'c self,
        action: &'c str,
        thing: &Thing<'c>,
        fill: &'c dyn Fn(&mut Keys<'i>),
    ) -> RequestContext<'c, 'i> {
        let (key, resource_tags): (_, &[TagRecord]) = match *thing {
            Thing::Key(key) | Thing::KeyUnder(key, _) => (Some(key), &[]),
            Thing::Own(_, tags) | Thing::Guarded(_, _, _, tags) | Thing::Shared(_, _, _, tags) => {
                (None, tags)
            }
            // S3 API, PutBucketAbac: only then do the tags of a bucket decide.
            Thing::InBucket(_, bucket) if bucket.record.tags_decide => (None, &bucket.record.tags),
            Thing::OwnIn(_) | Thing::InBucket(..) => (None, &[]),
        };
        let region = match *thing {
            Thing::OwnIn(region) => region,
            // A replica's policy is to be kept in the replica's Region.
            Thing::KeyUnder(key, _) => &key.name.region,
            Thing::Own(..)
            | Thing::Guarded(..)
            | Thing::Key(_)
            | Thing::InBucket(..)
            | Thing::Shared(..) => self.region,
        };
        RequestContext {
            kms: self.kms,
            action,
            caller: &self.caller,
            region,
            source: self.source,
            owner: self.owner(thing),
            key,
            resource_tags,
            fill,
            filled: OnceCell::new(),
            attested: OnceCell::new(),
            stated: self.stated,
        }
    }

    fn owner(&self, thing: &Thing<'_>) -> AccountId {
        match thing {
            Thing::Own(..) | Thing::OwnIn(_) => self.caller.account,
            Thing::Guarded(_, owner, _, _) | Thing::Shared(_, owner, _, _) => *owner,
            Thing::Key(key) | Thing::KeyUnder(key, _) => key.name.account,
            Thing::InBucket(_, bucket) => bucket.record.account,
        }
    }

    fn case(
        &self,
        action: &str,
        thing: &Thing<'_>,
        context: &RequestContext<'_, '_>,
        resource_policy: ResourcePolicy<'_>,
        grants: &[GrantMatch],
    ) -> Decision {
        self.evaluate(
            action,
            thing,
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
        thing: &Thing<'_>,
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
                arn: thing.arn(),
                owner: self.owner(thing),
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

/// A grant allows what nothing else does, and never what something denies.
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

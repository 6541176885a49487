//! Authorizes calls. Only this module creates an [`Authorized`], and every error denies the call.

mod buckets;
mod conditions;
mod decision;
mod denial;
mod denial_details;
pub mod documents;
mod entities;
pub mod key_reads;
mod recorded;
mod roles;
pub mod secrets;
mod versions;

use std::borrow::Cow;
use std::sync::Arc;

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::KeyIdType;
use strongroom_aws::shape::{Model, Shape};
use strongroom_aws::text::{self, Where};
use strongroom_base::id::Region;
use strongroom_base::{Env, UnixMillis};
use strongroom_key_protocol::ciphertext;

use crate::access::grants;
use crate::access::guardrails::PERMISSIONS_LOCK;
use crate::access::resolve::{self, Naming, Reference};
use crate::call::Call;
use crate::failure::{Cause, Failure, refuse, refuse_with};
use crate::identity::{Caller, Role};
use crate::keys::multi_region;
use crate::storage::buckets::Bucket;
use crate::storage::key::{Key, KeyName, alias_arn};
use crate::storage::records::{AliasRecord, GrantRecord, Stored};
use crate::storage::repository::{AliasName, Changes};
use crate::storage::secrets::SecretAttributes;
use crate::unsealed::{Core, SeenAlias};

pub use buckets::denied_in_bucket;
pub use conditions::{KeyTraits, Keys, RequestContext};
pub use decision::{Denied, Requester, ResourceRef, Verdict};
pub use entities::{Entity, NamedResource, ResourceKeys};
pub use secrets::{require_on_arn, require_on_secret};

/// An API operation: its request and response types, the resources to authorize, and its handler.
pub trait Operation: Sized + Send + Sync + 'static {
    /// The request.
    type Input: Shape + Send + Sync;
    /// The reply.
    type Output: Shape;

    /// Returns the resources for which the caller needs permission. An empty list stands for
    /// [`Target::Account`].
    fn targets(input: &Self::Input) -> Vec<Target<'_>>;

    /// Adds the input's condition keys for the target at `index`. The keys of the caller, the
    /// request and the resource are supplied automatically.
    fn condition_keys<'i>(_input: &'i Self::Input, _index: usize, _keys: &mut Keys<'i>) {}

    /// Refuses input that no key or caller could make valid, before anything is looked up.
    fn check(_: &Self::Input) -> Result<(), Refusal> {
        Ok(())
    }

    /// Does one-time work that authorization depends on. It runs before the call is first
    /// authorized, and is not repeated if the call is retried.
    fn prepare(
        _call: &Call<'_>,
        _input: &Self::Input,
    ) -> impl Future<Output = Result<(), Failure>> + Send {
        std::future::ready(Ok(()))
    }

    /// Runs the operation. It checks the key state first, then usage and algorithm, and only then
    /// does cryptography.
    fn run(
        request: Authorized<'_, Self>,
    ) -> impl Future<Output = Result<Self::Output, Failure>> + Send;
}

/// A resource that an operation acts on, as its input names it. The operation's row in its
/// service's [`table!`](crate::table) lists actions. The n-th target needs the n-th action, or the
/// last action if the row has fewer than n.
///
/// There are exceptions. [`Target::NewBucket`] and [`Target::NewSecret`] name their own action.
/// [`Target::Rule`] ignores the action, although the row must list one. [`Target::Caller`] needs no
/// action.
pub enum Target<'i> {
    /// The caller's account, in the Region where something is created or listed. Only identity
    /// policies apply.
    Account,
    /// The caller's account, for an action that has no resource. Unlike with [`Target::Account`],
    /// the denial message does not name the resource `*`. Only identity policies apply.
    AccountUnnamed,
    /// The caller's account in another Region, where a replica of the first target will be created.
    /// Only identity policies apply.
    AccountIn {
        /// The Region, as the client wrote it.
        region: &'i str,
    },
    /// A key that will be created, as the target of an additional action of the same request, such
    /// as tagging it. Only identity policies apply.
    NewKey {
        /// The Region of a replica, as the client wrote it.
        region: Option<&'i str>,
    },
    /// An alias that will be created. Only identity policies apply.
    NewAlias {
        /// The name.
        name: &'i str,
    },
    /// A resource of IAM, STS or another service. Only identity policies apply, unless another
    /// account shares it.
    Entity(Entity<'i>),
    /// A role to be assumed, by ARN; its trust policy decides.
    Role(&'i str),
    /// A role to be assumed by the subject of an OIDC token; its trust policy decides.
    RoleForToken {
        /// The ARN.
        arn: &'i str,
        /// The token, which is verified first.
        token: &'i str,
    },
    /// A key.
    Key {
        /// As the client wrote it.
        reference: &'i str,
        /// The forms of reference that the operation accepts.
        naming: Naming,
    },
    /// The primary or replica that the multi-Region key `reference` has in `region`. If there is
    /// none, no permission is checked.
    RelatedKey {
        /// The key, as the client wrote it.
        reference: &'i str,
        /// The other Region.
        region: &'i str,
    },
    /// The key that produced a ciphertext, or the key that the client names for it.
    Ciphertext {
        /// The ciphertext, or an empty slice if only the reference matters.
        ciphertext: &'i [u8],
        /// The key as the client named it, if it did.
        reference: Option<&'i str>,
    },
    /// An existing alias and the key that it names. The caller needs permission on both. For the
    /// alias, only identity policies apply.
    Alias {
        /// The name.
        name: &'i str,
    },
    /// A grant to retire. The grant itself names the principals that may retire it, and the key
    /// policy does not apply.
    Grant {
        /// Its key, which must be named by ARN.
        key_arn: &'i str,
        /// Its id.
        id: &'i str,
    },
    /// A bucket that exists.
    Bucket {
        /// Its name.
        name: &'i str,
        /// The expected owner, if the client specifies one.
        owner: Option<&'i str>,
    },
    /// A bucket that will be created. Only identity policies apply.
    NewBucket {
        /// Its name.
        name: &'i str,
        /// The action to authorize, in place of the one from the operation's row. The input decides
        /// which actions a creation needs: tags, for example, also need the action that adds tags.
        /// The operation returns one target for each action.
        action: &'static str,
    },
    /// A secret by name or ARN, which need not exist.
    Secret(&'i str),
    /// A secret that is to be created; only identity policies decide.
    NewSecret {
        /// Its name.
        name: &'i str,
        /// The action to authorize, in place of the one from the operation's row. The input decides
        /// which actions a creation needs: tags, for example, also need the action that adds tags.
        /// The operation returns one target for each action.
        action: &'static str,
    },
    /// A grant like [`Target::Grant`], named by one of its tokens.
    GrantOfToken {
        /// As the client wrote it.
        token: &'i str,
    },
    /// The caller itself, which needs only to be authenticated. It is valid only for an operation
    /// whose row lists no action.
    Caller,
    /// A rule that no single action on a resource expresses, such as "an administrator or an owner".
    Rule(Box<AccessRule<'i>>),
}

/// Fails unless the caller may run the operation. It runs again whenever the call is authorized again.
pub type AccessRule<'i> = dyn Fn(&Call<'_>) -> Result<(), Failure> + Send + Sync + 'i;

impl<'i> Target<'i> {
    /// Returns a [`Target::Rule`].
    pub fn rule(rule: impl Fn(&Call<'_>) -> Result<(), Failure> + Send + Sync + 'i) -> Self {
        Self::Rule(Box::new(rule))
    }

    /// A key named by id or ARN.
    pub fn key(id: &'i KeyIdType) -> Self {
        Self::Key {
            reference: id.as_str(),
            naming: Naming::Key,
        }
    }

    /// A key named by ID or ARN, for an operation that has a specific error for aliases.
    pub fn key_no_alias(id: &'i KeyIdType) -> Self {
        Self::Key {
            reference: id.as_str(),
            naming: Naming::KeyNoAlias,
        }
    }

    /// A key named by id, ARN or alias.
    pub fn key_or_alias(id: &'i KeyIdType) -> Self {
        Self::Key {
            reference: id.as_str(),
            naming: Naming::KeyOrAlias,
        }
    }

    /// Returns the value of kms:RequestAlias: the alias name in the request, without any ARN
    /// prefix.
    fn alias(&self) -> Option<&'i str> {
        let reference = match *self {
            Self::Key {
                reference,
                naming: Naming::KeyOrAlias,
            } => reference,
            Self::Ciphertext { reference, .. } => reference?,
            _ => return None,
        };
        let name = match reference.starts_with("arn:") {
            true => reference.splitn(6, ':').nth(5)?,
            false => reference,
        };
        name.starts_with("alias/").then_some(name)
    }

    /// Returns whether the target is a replica that will be created.
    fn is_replica(&self) -> bool {
        match self {
            Self::AccountIn { .. } => true,
            Self::NewKey { region } => region.is_some(),
            _ => false,
        }
    }
}

/// A target after its look-up.
enum Resource {
    Account,
    NoRelatedKey,
    Key(Arc<Key>),
    Alias(AliasName, Arc<Stored<AliasRecord>>, Arc<Key>),
    /// The grant, and the key that it is on.
    Grant(Box<GrantRecord>, Arc<Key>),
    Role(Arc<Role>),
    Bucket(Arc<Bucket>),
    /// `None` if the secret does not exist.
    Secret(Option<Arc<dyn SecretAttributes>>),
}

impl Resource {
    fn key(&self) -> Option<&Arc<Key>> {
        match self {
            Self::Key(key) | Self::Alias(_, _, key) | Self::Grant(_, key) => Some(key),
            Self::Account
            | Self::NoRelatedKey
            | Self::Role(_)
            | Self::Bucket(_)
            | Self::Secret(_) => None,
        }
    }
}

/// Proof that one caller may run operation `O` with one input on the resolved resources.
pub struct Authorized<'r, O: Operation> {
    call: &'r Call<'r>,
    input: &'r O::Input,
    resources: Vec<Resource>,
}

/// Resolves the `targets` that `input` names, and authorizes the caller for each.
///
/// Errors, in this order: InvalidGrantTokenException for any invalid grant token in the input, and
/// then NotFoundException or AccessDeniedException for each target.
pub fn authorize<'r, O: Operation>(
    call: &'r Call<'r>,
    input: &'r O::Input,
    targets: &[Target<'r>],
) -> Result<Authorized<'r, O>, Failure> {
    let condition_keys = |index, keys: &mut Keys<'r>| O::condition_keys(input, index, keys);
    let resources = authorize_targets(call, O::Input::MODEL, targets, &condition_keys)?;
    Ok(Authorized {
        call,
        input,
        resources,
    })
}

/// A function that authorizes a call again. It hides the type of the operation, so that the code
/// that takes it need not be generic.
pub(crate) type AccessCheck<'a> = &'a (dyn Fn() -> Result<(), Failure> + Sync);

/// The body of [`authorize`], which is not generic so that it is compiled once.
fn authorize_targets<'r>(
    call: &'r Call<'r>,
    model: &Model,
    targets: &[Target<'r>],
    condition_keys: &dyn Fn(usize, &mut Keys<'r>),
) -> Result<Vec<Resource>, Failure> {
    grants::require_tokens(call, model)?;
    let requester = Requester::of_call(call)?;
    // INVARIANT: an `Authorized` rests on at least one decision. If the input holds an empty list
    // of resources, there are no targets, so the account is authorized instead.
    let targets = match targets {
        [] => &[Target::Account],
        named => named,
    };
    let mut resources = Vec::with_capacity(targets.len());
    for (index, target) in targets.iter().enumerate() {
        let actions = call.op.actions;
        if matches!(target, Target::Caller) && actions.is_empty() {
            resources.push(Resource::Account);
            continue;
        }
        let action = actions.get(index).or(actions.last());
        let fill = |keys: &mut Keys<'r>| {
            keys.maybe("kms:requestalias", target.alias());
            condition_keys(index, keys);
            if let (true, Some(Resource::Key(primary))) = (target.is_replica(), resources.first()) {
                keys.replica_of(primary);
            }
        };
        let asking = TargetCheck {
            call,
            requester: &requester,
            action: action.ok_or_else(no_such_resource)?,
            fill: &fill,
        };
        resources.push(match asking.target(target)? {
            Resource::Key(key) => Resource::Key(call.core.as_of_now(key)),
            resource => resource,
        });
    }
    Ok(resources)
}

/// The authorization of one target of a call.
struct TargetCheck<'r, 'a> {
    call: &'r Call<'r>,
    requester: &'a Requester<'r>,
    action: &'static str,
    fill: &'a dyn Fn(&mut Keys<'r>),
}

impl<'r> TargetCheck<'r, '_> {
    fn target(&self, target: &Target<'_>) -> Result<Resource, Failure> {
        let records = &self.call.core.records;
        match *target {
            Target::Caller => {
                Err(Cause::Invariant("an operation with an action named no resource").into())
            }
            Target::Rule(ref rule) => rule(self.call).map(|()| Resource::Account),
            Target::Account => self.own("*", Where::Resource("*")),
            Target::AccountUnnamed => self.own("*", Where::Nowhere),
            Target::AccountIn { region } => self.own_in(region, Where::Resource("*")),
            Target::NewKey { region: None } => self.own("*", Where::Nowhere),
            Target::NewKey {
                region: Some(region),
            } => self.own_in(region, Where::Nowhere),
            Target::NewAlias { name } => {
                let (region, account) = (&self.call.region, &self.call.caller.account);
                self.own_alias(alias_arn(region, account, name))
            }
            Target::Entity(ref entity) => self.entity(entity),
            Target::Role(arn) => self.role(arn).map(Resource::Role),
            Target::RoleForToken { arn, token } => {
                self.role_for_token(arn, token).map(Resource::Role)
            }
            Target::Key { reference, naming } => {
                let key = self.key_of(&self.reference(reference, naming)?)?;
                let is_earlier = |version: &u32| *version < super::key_versions::first(&key);
                match self.call.key_version.filter(is_earlier) {
                    None => Ok(Resource::Key(key)),
                    Some(version) => self.version_of(key, reference, version).map(Resource::Key),
                }
            }
            Target::RelatedKey { reference, region } => {
                let reference = self.reference(reference, Naming::KeyNoAlias)?;
                let key = self.look_up(&reference)?;
                let region: Option<Region> = region.parse().ok();
                match region.map(|region| multi_region::related_in(records, &key, &region)) {
                    Some(related) => self.related(related?),
                    None => Ok(Resource::NoRelatedKey),
                }
            }
            Target::Ciphertext {
                ciphertext,
                reference: None,
            } => self.key_of_ciphertext(ciphertext).map(Resource::Key),
            Target::Ciphertext {
                ciphertext,
                reference: Some(reference),
            } => self.source(ciphertext, reference),
            Target::Alias { name } => self.alias(name),
            Target::Bucket { name, owner } => self.bucket(name, owner).map(Resource::Bucket),
            Target::NewBucket { name, action } => TargetCheck { action, ..*self }.new_bucket(name),
            Target::Secret(reference) => self.secret(reference),
            Target::NewSecret { name, action } => TargetCheck { action, ..*self }.new_secret(name),
            Target::Grant { key_arn, id } => {
                let key = self.key_of_grant(key_arn)?;
                let grant = match grants::parse_id(id) {
                    Some(id) => records.grant(&key, &id)?,
                    None => None,
                };
                self.grant(&key, grant)
            }
            Target::GrantOfToken { token } => {
                let absent = || refuse(KmsException::InvalidGrantToken);
                let named = grants::parse_token(self.call, token).ok_or_else(absent)?;
                let key = named.key_name();
                let grant = records.grant(&key, &named.id)?.ok_or_else(absent)?;
                self.grant(&key, Some(grant))
            }
        }
    }

    /// Parses a key reference. An ARN with an invalid account ID gets the same denial as the ARN of
    /// another account's key.
    fn reference(&self, text: &str, naming: Naming) -> Result<Reference, Failure> {
        let (caller, region) = (&self.call.caller, &self.call.region);
        let reference = Reference::parse(text, naming, caller, region);
        reference.map_err(|refusal| match resolve::has_invalid_account(text, region) {
            true => self.unseen(),
            false => refusal.into(),
        })
    }

    /// Authorizes a resource in the caller's account to which only identity policies apply.
    fn own(&self, resource: &str, place: Where<'_>) -> Result<Resource, Failure> {
        self.decide_own(&ResourceRef::Own(resource, &[]), place)
    }

    /// Authorizes the creation of a resource in another Region. If `region` is invalid, the call's
    /// own Region is used instead. That is harmless, because nothing can be created in an invalid
    /// Region.
    fn own_in(&self, region: &str, place: Where<'_>) -> Result<Resource, Failure> {
        match region.parse() {
            Ok(region) => self.decide_own(&ResourceRef::OwnIn(&region), place),
            Err(_) => self.own("*", place),
        }
    }

    fn decide_own(
        &self,
        resource_ref: &ResourceRef<'_>,
        place: Where<'_>,
    ) -> Result<Resource, Failure> {
        self.account(resource_ref, place, self.fill)
    }

    fn account(
        &self,
        resource_ref: &ResourceRef<'_>,
        place: Where<'_>,
        fill: &dyn Fn(&mut Keys<'r>),
    ) -> Result<Resource, Failure> {
        self.requester
            .require(self.call, self.action, (resource_ref, place), fill)?;
        Ok(Resource::Account)
    }

    /// Authorizes the action on an entity. Policies can test the entity's tags, and for some IAM
    /// actions also its permissions boundary.
    fn entity(&self, entity: &Entity<'_>) -> Result<Resource, Failure> {
        let known = entity.look_up(self.call)?;
        // When the owner of a resource shares it, the server itself makes IAM calls, and sets their
        // `delegation`. That check then decides alone, and the caller's IAM policies are not
        // evaluated here. No request can set a delegation.
        if let Some(check) = self.call.delegation {
            return check().map(|()| Resource::Account);
        }
        let boundary = known.boundary_for(self.call, self.action)?;
        let fill = |keys: &mut Keys<'r>| {
            (self.fill)(keys);
            keys.maybe("iam:permissionsboundary", boundary.clone());
            for (key, value) in &known.keys.0 {
                keys.one(key, value.clone());
            }
            for (key, values) in &known.keys.1 {
                keys.many(key, values.iter().cloned().map(Cow::Owned).collect());
            }
        };
        let resource_ref = match &known.shared {
            Some((owner, policy)) => ResourceRef::Shared(&known.arn, *owner, policy, &known.tags),
            None => ResourceRef::Own(&known.arn, &known.tags),
        };
        self.account(&resource_ref, known.place(), &fill)
    }

    fn own_alias(&self, arn: String) -> Result<Resource, Failure> {
        let decided = self.own(&arn, Where::Resource(&arn));
        self.call.note_alias(arn);
        decided
    }

    /// Looks up and authorizes a key. If another account's key does not admit the caller, the error
    /// is the same as for a missing key.
    fn key_of(&self, reference: &Reference) -> Result<Arc<Key>, Failure> {
        let key = self.look_up(reference)?;
        self.allow(&key, || self.unseen())?;
        Ok(key)
    }

    fn look_up(&self, reference: &Reference) -> Result<Arc<Key>, Failure> {
        let find = || {
            let seen = self.as_seen(reference)?;
            resolve::key(&self.call.core.records, &seen)
        };
        if reference.account() == self.call.caller.account {
            return find();
        }
        if !self.call.op.resource.reaches_other_accounts() {
            return Err(self.unseen());
        }
        match find() {
            Err(Failure::Refused(_)) => Err(self.unseen()),
            found => found,
        }
    }

    /// Applies a development server's simulated propagation delay, during which a new or updated
    /// alias may appear not to exist, or to name its previous key. Errors: NotFoundException.
    fn as_seen<'n>(&self, reference: &'n Reference) -> Result<Cow<'n, Reference>, Failure> {
        let core = self.call.core;
        let (Some(hooks), Reference::Alias(name)) = (core.hooks(), reference) else {
            return Ok(Cow::Borrowed(reference));
        };
        match hooks.alias_as_seen(core.domain_time(), name) {
            SeenAlias::Itself => Ok(Cow::Borrowed(reference)),
            SeenAlias::Key(before) => Ok(Cow::Owned(Reference::Key(before))),
            SeenAlias::Nothing => {
                let arn = alias_arn(&name.region, &name.account, &name.name);
                let text = text::alias_not_found(&arn);
                Err(refuse_with(KmsException::NotFound, text))
            }
        }
    }

    /// Authorizes the action on `key`. `unseen` builds the error if the caller may not learn that
    /// the key exists.
    fn allow(&self, key: &Key, unseen: impl Fn() -> Failure) -> Result<(), Failure> {
        let is_own = key.name.account == self.call.caller.account;
        if is_own {
            self.call.note_key(key);
        }
        let denial = match self
            .requester
            .decide(self.action, &ResourceRef::Key(key), self.fill)?
        {
            Verdict::Allowed => {
                self.call.note_key(key);
                return Ok(());
            }
            Verdict::Denied(denial) => denial,
        };
        if is_own && ResourceRef::Key(key).is_reserved(self.action) {
            let text = format!(
                "{} is the key of a certificate authority, so no policy or grant allows kms:Sign \
                 on it. Use acm-pca:IssueCertificate.",
                key.arn
            );
            return Err(refuse_with(KmsException::AccessDenied, text));
        }
        // A denial must reveal nothing about another account's key except its ARN. Such a key is
        // therefore described by its ARN alone, without its policy or tags.
        let (resource_ref, place) = if is_own {
            (ResourceRef::Key(key), Where::Resource(&key.arn))
        } else if denial.is_of_callers_side() {
            (ResourceRef::Own(&key.arn, &[]), Where::ThisResource)
        } else {
            return Err(unseen());
        };
        self.note_denial(self.action, &resource_ref, &denial.0, self.fill);
        Err(self.requester.refusal(self.action, place, &denial))
    }

    fn unseen(&self) -> Failure {
        self.call.note_unseen();
        let text = text::denied_unseen(&self.call.caller.arn, self.action);
        refuse_with(KmsException::AccessDenied, text)
    }

    fn unseen_ciphertext(&self) -> Failure {
        self.call.note_unseen();
        let text = text::denied_ciphertext(&self.call.caller.arn, self.action);
        refuse_with(KmsException::AccessDenied, text)
    }

    fn related(&self, related: Option<Arc<Key>>) -> Result<Resource, Failure> {
        let Some(key) = related else {
            return Ok(Resource::NoRelatedKey);
        };
        self.allow(&key, || self.unseen())?;
        Ok(Resource::Key(key))
    }

    fn key_of_ciphertext(&self, ciphertext: &[u8]) -> Result<Arc<Key>, Failure> {
        let (records, region) = (&self.call.core.records, &self.call.region);
        let key = resolve::key_of_ciphertext(records, ciphertext, region)?;
        let key = key.ok_or_else(|| self.unseen_ciphertext())?;
        self.allow(&key, || self.unseen_ciphertext())?;
        Ok(key)
    }

    /// Authorizes the key that the client names for a ciphertext.
    ///
    /// AWS first looks up the key that produced the ciphertext. If that key is missing, or the
    /// caller may not use it, the call fails for that reason, even if the client has named another
    /// key or Region.
    fn source(&self, ciphertext: &[u8], reference: &str) -> Result<Resource, Failure> {
        let named = self.named_source(reference);
        let Some(material) = ciphertext::material_id(ciphertext) else {
            return named;
        };
        let is_other = match &named {
            Ok(resource) => (resource.key()).is_none_or(|key| key.material(material).is_none()),
            Err(_) => resolve::is_elsewhere(reference, &self.call.region),
        };
        if is_other {
            self.key_of_ciphertext(ciphertext)?;
        }
        named
    }

    /// Resolves the key that the client names for a ciphertext. The ARN of a related multi-Region
    /// key in another Region causes IncorrectKeyException here, whereas operations without a
    /// ciphertext report that ARN as not found.
    fn named_source(&self, reference: &str) -> Result<Resource, Failure> {
        let (records, caller) = (&self.call.core.records, &self.call.caller);
        let related = resolve::related_elsewhere(records, reference, caller, &self.call.region)?;
        if let Some(key) = related {
            self.allow(&key, || self.unseen())?;
            return Err(refuse_with(KmsException::IncorrectKey, text::INCORRECT_KEY));
        }
        let naming = Naming::KeyOrAlias;
        self.target(&Target::Key { reference, naming })
    }

    fn alias(&self, name: &str) -> Result<Resource, Failure> {
        let name = AliasName {
            account: self.call.caller.account,
            region: self.call.region.clone(),
            name: name.to_owned(),
        };
        let (alias, key) = resolve::alias(&self.call.core.records, &name)?;
        self.own_alias(alias_arn(&name.region, &name.account, &name.name))?;
        self.allow(&key, || self.unseen())?;
        Ok(Resource::Alias(name, alias, key))
    }

    /// KMS API, RetireGrant: the key is named by its ARN, and may be another account's.
    fn key_of_grant(&self, key_arn: &str) -> Result<KeyName, Failure> {
        let invalid = || refuse_with(KmsException::NotFound, text::invalid_arn(key_arn));
        if !key_arn.starts_with("arn:") {
            return Err(invalid());
        }
        match self.reference(key_arn, Naming::Key)? {
            Reference::Key(name) => Ok(name),
            Reference::Alias(_) => Err(invalid()),
        }
    }

    /// Authorizes the retirement of `grant` on `key`.
    ///
    /// As recorded from live AWS, a missing grant gets the same denial as a resource that the
    /// caller may not see. If the key belongs to another account, that denial is also returned when
    /// the key is missing, or when the grant does not let the caller retire it.
    fn grant(&self, key: &KeyName, grant: Option<GrantRecord>) -> Result<Resource, Failure> {
        let is_own = key.account == self.call.caller.account;
        let records = &self.call.core.records;
        let found = match resolve::key(records, &Reference::Key(key.clone())) {
            Err(Failure::Refused(_)) if !is_own => return Err(self.unseen()),
            found => found?,
        };
        let Some(grant) = grant else {
            return Err(self.unseen());
        };
        match self.requester.decide_retire(self.action, &found, &grant)? {
            Verdict::Allowed => {
                self.call.note_key(&found);
                Ok(Resource::Grant(Box::new(grant), found))
            }
            Verdict::Denied(denial) if is_own => {
                self.call.note_key(&found);
                let noted =
                    self.requester
                        .describe_retirement(self.action, &found, &grant, &denial.0);
                self.call.note_denial(noted);
                let place = Where::Resource(&found.arn);
                Err(self.requester.refusal(self.action, place, &denial))
            }
            Verdict::Denied(denial) if denial.is_of_callers_side() => {
                Err(self
                    .requester
                    .refusal(self.action, Where::ThisResource, &denial))
            }
            Verdict::Denied(_) => Err(self.unseen()),
        }
    }
}

impl<'r, O: Operation> Authorized<'r, O> {
    /// Returns the input.
    pub fn input(&self) -> &'r O::Input {
        self.input
    }

    /// Returns the state of the unsealed server.
    pub fn core(&self) -> &'r Core {
        self.call.core
    }

    /// Returns the clock and the source of randomness.
    pub fn env(&self) -> &'r Env {
        &self.call.core.env
    }

    /// Returns the call, with its caller, its Region and the details for its audit record.
    pub fn call(&self) -> &'r Call<'r> {
        self.call
    }

    /// Returns the authenticated principal.
    pub fn caller(&self) -> &'r Caller {
        &self.call.caller
    }

    /// Returns the key of the first target.
    pub fn key(&self) -> Result<&Arc<Key>, Failure> {
        self.key_at(0)
    }

    /// Returns the keys of all targets.
    pub fn keys(&self) -> impl Iterator<Item = &Arc<Key>> {
        self.resources.iter().filter_map(Resource::key)
    }

    /// Returns the key of the target at `index`. A target without a key is a bug, and fails the
    /// request.
    pub fn key_at(&self, index: usize) -> Result<&Arc<Key>, Failure> {
        let found = self.resources.get(index).and_then(Resource::key);
        found.ok_or_else(no_such_resource)
    }

    /// Returns the key of the [`Target::RelatedKey`] at `index`, if it exists.
    pub fn related_key_at(&self, index: usize) -> Result<Option<&Arc<Key>>, Failure> {
        match self.resources.get(index) {
            Some(Resource::NoRelatedKey) => Ok(None),
            _ => self.key_at(index).map(Some),
        }
    }

    /// Returns the alias target: its name, its record and its key.
    pub fn alias(&self) -> Result<(&AliasName, &Stored<AliasRecord>, &Arc<Key>), Failure> {
        let found = self.resources.iter().find_map(|resource| match resource {
            Resource::Alias(name, alias, key) => Some((name, &**alias, key)),
            Resource::Key(_)
            | Resource::Account
            | Resource::NoRelatedKey
            | Resource::Grant(..)
            | Resource::Role(_)
            | Resource::Bucket(_)
            | Resource::Secret(_) => None,
        });
        found.ok_or_else(no_such_resource)
    }

    /// Returns the role of the first target.
    pub fn role(&self) -> Result<&Arc<Role>, Failure> {
        match self.resources.first() {
            Some(Resource::Role(role)) => Ok(role),
            _ => Err(no_such_resource()),
        }
    }

    /// Returns the bucket of the first target.
    pub fn bucket(&self) -> Result<&Arc<Bucket>, Failure> {
        match self.resources.first() {
            Some(Resource::Bucket(bucket)) => Ok(bucket),
            _ => Err(no_such_resource()),
        }
    }

    /// Returns the secret of the first target, if it exists.
    pub fn secret(&self) -> Result<Option<&Arc<dyn SecretAttributes>>, Failure> {
        match self.resources.first() {
            Some(Resource::Secret(secret)) => Ok(secret.as_ref()),
            _ => Err(no_such_resource()),
        }
    }

    /// Returns the grant target.
    pub fn grant(&self) -> Result<&GrantRecord, Failure> {
        let found = self.resources.iter().find_map(|resource| match resource {
            Resource::Grant(grant, _) => Some(&**grant),
            Resource::Key(_)
            | Resource::Account
            | Resource::NoRelatedKey
            | Resource::Alias(..)
            | Resource::Role(_)
            | Resource::Bucket(_)
            | Resource::Secret(_) => None,
        });
        found.ok_or_else(no_such_resource)
    }

    /// Commits `changes` together with the audit record of this call's success.
    pub async fn commit(&self, changes: Changes) -> Result<(), Failure> {
        self.commit_at(self.env().clock.now(), changes).await
    }

    /// As [`Authorized::commit`], but dates the audit record at `time`. Use it if the change stores
    /// a time that its audit record must have too. StartLogging and StopLogging, for example, store
    /// when a trail starts and stops logging. The trail includes the events of those two calls only
    /// if their times lie within that period.
    pub async fn commit_at(&self, time: UnixMillis, changes: Changes) -> Result<(), Failure> {
        let (call, input) = (self.call, self.input);
        let check_access = || authorize::<O>(call, input, &O::targets(input)).map(drop);
        commit_if_allowed(call, &self.resources, &check_access, time, changes).await
    }
}

/// Commits `changes` unless the caller has lost its permission. Errors: as [`authorize`].
// INVARIANT: once a call that revokes a permission has returned, no commit uses that permission. A
// change of a key policy raises the key's version, and this commit conflicts unless each key still
// has the version that was authorized. The account's policies are evaluated again, under a lock
// that keeps them from changing until the commit ends.
async fn commit_if_allowed(
    call: &Call<'_>,
    resources: &[Resource],
    check_access: AccessCheck<'_>,
    time: UnixMillis,
    changes: Changes,
) -> Result<(), Failure> {
    let keys = resources.iter().filter_map(Resource::key);
    let changes = keys.fold(changes, |changes, key| changes.relying_on_key(key));
    let permissions = async {
        // A call that changes permissions already holds this lock exclusively, and was authorized
        // while it held it.
        if call.op.service.changes_rights {
            return Ok(None);
        }
        let account = &call.caller.account;
        let guard = call.core.locks.read(PERMISSIONS_LOCK, account).await;
        check_access().map(|()| Some(guard))
    };
    call.commit_guarded(time, changes, permissions).await
}

fn no_such_resource() -> Failure {
    Cause::Invariant("an operation asked for a resource that it did not name").into()
}

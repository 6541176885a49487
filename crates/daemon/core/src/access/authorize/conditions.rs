//! The condition keys of a request, its caller and its resource. If a policy reads a value that
//! cannot be determined, the request is denied. An unknown condition key counts as absent.
//!
//! Source: KMS Developer Guide, "AWS KMS condition keys"; IAM User Guide, "AWS global condition
//! context keys".

use std::borrow::Cow;
use std::cell::OnceCell;

use strongroom_attestation::Attestation;
use strongroom_aws::kms::{CreateGrantRequest, EncryptionContextType, RecipientInfo, TagList};
use strongroom_aws::time::iso8601;
use strongroom_base::id::{AccountId, Region};
use strongroom_base::{UnixMillis, hex};
use strongroom_policy::{Context, MapContext, Principal, Undetermined, Values, folded, folds_to};

use super::Target;
use crate::access::attestation::attested;
use crate::access::resolve::{self, Naming, Reference};
use crate::call::Source;
use crate::failure::Failure;
use crate::identity::{Caller, Identity, managed_with_arn, principal_with_id};
use crate::storage::key::{Key, KeyName};
use crate::storage::records::{GrantTerms, KeyOrigin, KeyRecord, KeySpec, KeyUsage, TagRecord};
use crate::storage::secrets::{DEFAULT_KEY, qualified_key_id};
use crate::unsealed::Core;
use crate::usage::last_use;
use crate::usage::quotas::ALIASES_PER_KEY_MAX;

/// The condition keys that state whether the caller used MFA, and how many seconds ago. With
/// long-term credentials, they exist only in a request that contains an MFA code (IAM User Guide,
/// "Secure API access with MFA").
const MULTI_FACTOR_AUTH_PRESENT: &str = "aws:multifactorauthpresent";
const MULTI_FACTOR_AUTH_AGE: &str = "aws:multifactorauthage";

const DAY_MILLIS: i64 = 24 * 60 * 60 * 1000;

/// The KMS actions that have no `kms:` condition keys except those of attestation (Service
/// Authorization Reference, "Actions defined by AWS Key Management Service").
const WITHOUT_CALLER_KEYS: &[&str] = &[
    "kms:GenerateRandom",
    "kms:ListAliases",
    "kms:ListKeys",
    "kms:ListRetirableGrants",
];
/// The actions on custom key stores. They have no kms:ViaService, because no service performs them
/// for a caller (Service Authorization Reference, as above).
const OF_CUSTOM_KEY_STORES: &[&str] = &[
    "kms:ConnectCustomKeyStore",
    "kms:CreateCustomKeyStore",
    "kms:DeleteCustomKeyStore",
    "kms:DescribeCustomKeyStores",
    "kms:DisconnectCustomKeyStore",
    "kms:UpdateCustomKeyStore",
];
/// The actions that kms:GrantIsForAWSResource belongs to.
const OF_GRANTS: &[&str] = &["kms:CreateGrant", "kms:ListGrants", "kms:RevokeGrant"];
/// The actions that kms:TrailingDaysWithoutKeyUsage belongs to.
const ENDING_USE: &[&str] = &["kms:DisableKey", "kms:ScheduleKeyDeletion"];

/// The condition keys from an operation's input. Names are lowercase.
#[derive(Default)]
pub struct Keys<'i> {
    single: Vec<(&'static str, Cow<'i, str>)>,
    several: Vec<(&'static str, Vec<Cow<'i, str>>)>,
    undetermined: Option<&'static str>,
    context: Vec<(&'i str, &'i str)>,
    new_grant: Option<&'i CreateGrantRequest>,
    tags: Vec<(&'i str, &'i str)>,
    recipient: Option<&'i RecipientInfo>,
    both_sides: Option<[Target<'i>; 2]>,
    object_tags: Vec<(&'i str, &'i str)>,
    new_object_tags: Vec<(&'i str, &'i str)>,
    undetermined_prefixes: Vec<&'static str>,
}

impl<'i> Keys<'i> {
    /// Adds a single-valued key.
    pub fn one(&mut self, key: &'static str, value: impl Into<Cow<'i, str>>) {
        self.single.push((key, value.into()));
    }

    /// Adds a single-valued key, if there is a value.
    pub fn maybe(&mut self, key: &'static str, value: Option<impl Into<Cow<'i, str>>>) {
        if let Some(value) = value {
            self.one(key, value);
        }
    }

    /// Adds a Boolean key, if there is a value.
    pub fn truth(&mut self, key: &'static str, value: Option<bool>) {
        self.maybe(key, value.map(|value| if value { "true" } else { "false" }));
    }

    /// Marks a single-valued key as ambiguous. The request is denied if a policy reads it.
    pub fn unclear(&mut self, key: &'static str) {
        self.undetermined = Some(key);
    }

    /// Adds a multivalued key.
    pub fn many(&mut self, key: &'static str, values: Vec<Cow<'i, str>>) {
        self.several.push((key, values));
    }

    /// Sets the MFA keys for a request that contains a valid MFA code.
    pub(crate) fn second_factor(&mut self) {
        self.truth(MULTI_FACTOR_AUTH_PRESENT, Some(true));
        self.one(MULTI_FACTOR_AUTH_AGE, "0");
    }

    /// Adds the encryption context, as `kms:EncryptionContext:…` and `kms:EncryptionContextKeys`.
    pub fn encryption_context(&mut self, context: Option<&'i EncryptionContextType>) {
        let pairs = context.iter().flat_map(|context| &context.0);
        self.context
            .extend(pairs.map(|(key, value)| (key.as_str(), value.as_str())));
    }

    /// Adds the keys for a grant's constraints (KMS Developer Guide, "kms:GrantConstraintType").
    pub(crate) fn constraints_of(&mut self, terms: &'i GrantTerms) {
        let both = [&terms.context_equals, &terms.context_subset];
        let pairs = both.into_iter().flatten().flatten();
        self.context
            .extend(pairs.map(|(key, value)| (key.as_str(), value.as_str())));
        self.constraint_type(
            terms.context_equals.is_some(),
            terms.context_subset.is_some(),
        );
    }

    /// Adds kms:GrantConstraintType for a grant with these encryption context constraints.
    pub fn constraint_type(&mut self, equals: bool, subset: bool) {
        const KEY: &str = "kms:grantconstrainttype";
        match (equals, subset) {
            (true, false) => self.one(KEY, "EncryptionContextEquals"),
            (false, true) => self.one(KEY, "EncryptionContextSubset"),
            (true, true) => self.unclear(KEY),
            (false, false) => {}
        }
    }

    /// Sets the recipient, whose verified attestation document supplies
    /// `kms:RecipientAttestation:…`.
    pub fn recipient(&mut self, recipient: Option<&'i RecipientInfo>) {
        self.recipient = recipient;
    }

    /// Sets the two KMS keys that `kms:ReEncryptOnSameKey` compares.
    pub fn both_sides(&mut self, source: Target<'i>, destination: Target<'i>) {
        self.both_sides = Some([source, destination]);
    }

    /// Adds the properties that a new replica inherits from `key`.
    pub(crate) fn replica_of(&mut self, key: &Key) {
        let record = &key.record;
        self.one("kms:keyspec", record.spec.wire().as_str());
        self.one("kms:customermasterkeyspec", record.spec.wire().as_str());
        self.one("kms:keyusage", record.usage.wire().as_str());
        self.one("kms:customermasterkeyusage", record.usage.wire().as_str());
        self.one("kms:keyorigin", record.origin.wire().as_str());
        self.truth("kms:multiregion", Some(true));
        self.one("kms:multiregionkeytype", "REPLICA");
    }

    /// Returns the encryption context, which grant constraints test.
    pub(crate) fn context_pairs(&self) -> &[(&'i str, &'i str)] {
        &self.context
    }

    /// Sets the grant that CreateGrant requests. An existing grant can authorize the request only
    /// if this new grant is no broader than the existing one.
    pub fn asks_for_grant(&mut self, grant: &'i CreateGrantRequest) {
        self.new_grant = Some(grant);
    }

    /// Returns the grant that [`Keys::asks_for_grant`] set.
    pub(crate) fn new_grant(&self) -> Option<&'i CreateGrantRequest> {
        self.new_grant
    }

    /// Adds the request's tags, as `aws:RequestTag/…` and `aws:TagKeys`.
    pub fn request_tags(&mut self, tags: Option<&'i TagList>) {
        let tags = tags.iter().flat_map(|tags| &tags.0);
        self.tags
            .extend(tags.map(|tag| (tag.tag_key.as_str(), tag.tag_value.as_str())));
    }

    /// As [`Self::request_tags`], for pairs of strings.
    pub fn request_tag_texts(&mut self, tags: impl IntoIterator<Item = (&'i str, &'i str)>) {
        self.tags.extend(tags);
    }

    /// Adds the existing tags of an S3 object, as `s3:ExistingObjectTag/…`.
    pub fn object_tags(&mut self, tags: impl IntoIterator<Item = (&'i str, &'i str)>) {
        self.object_tags.extend(tags);
    }

    /// Denies the request if a policy reads a key that begins with `prefix`.
    pub fn undetermined_prefix(&mut self, prefix: &'static str) {
        self.undetermined_prefixes.push(prefix);
    }

    /// Adds the requested tags of an S3 object, as `s3:RequestObjectTag/…` and
    /// `s3:RequestObjectTagKeys`.
    pub fn new_object_tags(&mut self, tags: impl IntoIterator<Item = (&'i str, &'i str)>) {
        self.new_object_tags.extend(tags);
    }

    /// Tags of the request, as key and value.
    pub(super) fn request_tag_pairs(&self) -> &[(&'i str, &'i str)] {
        &self.tags
    }

    /// Returns the names of the keys that were added with [`Self::one`] or [`Self::many`].
    pub(super) fn names(&self) -> impl Iterator<Item = &'static str> {
        let single = self.single.iter().map(|(name, _)| *name);
        single.chain(self.several.iter().map(|(name, _)| *name))
    }

    /// Returns whether [`Self::names`], the encryption context and the request tags describe the
    /// input fully enough to record it: no key is undetermined, and there is no recipient and no S3
    /// object tag.
    pub(super) fn are_plain(&self) -> bool {
        self.undetermined.is_none()
            && self.undetermined_prefixes.is_empty()
            && self.recipient.is_none()
            && self.object_tags.is_empty()
            && self.new_object_tags.is_empty()
    }

    /// Returns whether the request has tags.
    pub(super) fn has_request_tags(&self) -> bool {
        !self.tags.is_empty()
    }

    /// Returns whether the request has a tag with this key, ignoring case.
    pub(super) fn has_request_tag(&self, key: &str) -> bool {
        let name = folded(key);
        self.tags.iter().any(|(key, _)| folds_to(key, &name))
    }

    /// Returns whether the single-valued `key` is set.
    pub(super) fn has(&self, key: &str) -> bool {
        self.single.iter().any(|(name, _)| *name == key)
    }

    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        let mut prefixes = self.undetermined_prefixes.iter();
        if self.undetermined == Some(key) || prefixes.any(|prefix| key.starts_with(*prefix)) {
            return Err(Undetermined);
        }
        if let Some(name) = key.strip_prefix("kms:encryptioncontext:") {
            return Ok(pair(self.context.iter().copied(), name));
        }
        if let Some(name) = key.strip_prefix("aws:requesttag/") {
            return Ok(pair(self.tags.iter().copied(), name));
        }
        if let Some(name) = key.strip_prefix("s3:existingobjecttag/") {
            return Ok(pair(self.object_tags.iter().copied(), name));
        }
        if let Some(name) = key.strip_prefix("s3:requestobjecttag/") {
            return Ok(pair(self.new_object_tags.iter().copied(), name));
        }
        match key {
            "s3:requestobjecttagkeys" if !self.new_object_tags.is_empty() => {
                Ok(several(self.new_object_tags.iter().map(|(key, _)| *key)))
            }
            "kms:encryptioncontextkeys" if !self.context.is_empty() => {
                Ok(several(self.context.iter().map(|(key, _)| *key)))
            }
            "aws:tagkeys" if !self.tags.is_empty() => {
                Ok(several(self.tags.iter().map(|(key, _)| *key)))
            }
            _ => Ok(self.listed(key)),
        }
    }

    fn listed(&self, key: &str) -> Values<'_> {
        let single = self.single.iter().find(|(name, _)| *name == key);
        if let Some((_, value)) = single {
            return Values::One(Cow::Borrowed(value));
        }
        let several = self.several.iter().find(|(name, _)| *name == key);
        several.map_or(Values::Absent, |(_, values)| {
            Values::Many(values.iter().map(|value| Cow::Borrowed(&**value)).collect())
        })
    }
}

/// The value of the pair with this name, case ignored.
fn pair<'v>(pairs: impl Iterator<Item = (&'v str, &'v str)>, name: &str) -> Values<'v> {
    Values::named(pairs.map(|(key, value)| (key, one(value))), name)
}

fn several<'v>(values: impl Iterator<Item = &'v str>) -> Values<'v> {
    Values::Many(values.map(Cow::Borrowed).collect())
}

fn one<'v>(value: impl Into<Cow<'v, str>>) -> Values<'v> {
    Values::One(value.into())
}

fn truth(value: bool) -> Values<'static> {
    one(if value { "true" } else { "false" })
}

/// The properties of a KMS key that policies can test, apart from its tags and aliases.
#[derive(Clone, Copy)]
pub struct KeyTraits {
    /// The key spec.
    pub spec: KeySpec,
    /// The key usage.
    pub usage: KeyUsage,
    /// The origin of the key material.
    pub origin: KeyOrigin,
    is_multi_region: bool,
    is_replica: bool,
}

impl KeyTraits {
    pub(super) fn of(record: &KeyRecord) -> Self {
        Self {
            spec: record.spec,
            usage: record.usage,
            origin: record.origin,
            is_multi_region: record.multi_region.is_some(),
            is_replica: record.is_replica(),
        }
    }

    /// Returns the value of the condition key `kms:NAME`.
    pub(super) fn values(self, name: &str) -> Values<'static> {
        match name {
            "keyspec" | "customermasterkeyspec" => one(self.spec.wire().as_str()),
            "keyusage" | "customermasterkeyusage" => one(self.usage.wire().as_str()),
            "keyorigin" => one(self.origin.wire().as_str()),
            "multiregion" => truth(self.is_multi_region),
            "multiregionkeytype" if self.is_replica => one("REPLICA"),
            "multiregionkeytype" if self.is_multi_region => one("PRIMARY"),
            _ => Values::Absent,
        }
    }
}

/// Everything that the condition keys of one request are read from.
pub struct RequestContext<'r, 'i> {
    /// The state of the unsealed server.
    pub core: &'r Core,
    /// The requested action, such as `kms:Encrypt`.
    pub action: &'r str,
    /// The principal.
    pub caller: &'r Caller,
    /// The Region that was called, or the other Region in which the call creates a resource.
    pub region: &'r Region,
    /// Where the request came from.
    pub source: &'r Source,
    /// The account that owns the resource.
    pub owner: AccountId,
    /// The KMS key, if the resource is one.
    pub key: Option<&'r Key>,
    /// Tags of the resource, if it is not a key and has any.
    pub resource_tags: &'r [TagRecord],
    /// Adds the condition keys from the operation's input. It is called at most once.
    pub fill: &'r dyn Fn(&mut Keys<'i>),
    /// The cached result of `fill`.
    pub filled: OnceCell<Keys<'i>>,
    /// The cached result of verifying the recipient's attestation document: `None` if it is absent
    /// or invalid.
    pub attested: OnceCell<Option<Attestation>>,
    /// For a simulated request, condition keys whose values take precedence over the real ones.
    pub stated: Option<&'r MapContext>,
}

impl Context for RequestContext<'_, '_> {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        if let Some(stated) = self.stated
            && let found @ (Values::One(_) | Values::Many(_)) = stated.values(key)?
        {
            return Ok(found);
        }
        if let Identity::Web(who) = &self.caller.identity {
            let of_token = who.as_ref().and_then(|who| who.values(key));
            if let Some(values) = of_token {
                return values;
            }
        }
        let found = match key.split_once(':') {
            Some(("aws", name)) => self.global(name)?,
            Some(("kms", name)) => self.of_key(name)?,
            Some(("iam", "policyarn" | "permissionsboundary")) => self.managed_policy(key)?,
            Some(("iam", name)) => match name.strip_prefix("resourcetag/") {
                Some(tag) if self.key.is_none() => self.resource_tag(tag),
                Some(_) | None => Values::Absent,
            },
            Some(("s3", "resourceaccount")) if self.action.starts_with("s3:") => {
                one(self.owner.to_string())
            }
            Some(("s3", name)) => match name.strip_prefix("buckettag/") {
                Some(tag) => self.resource_tag(tag),
                None => Values::Absent,
            },
            Some(("secretsmanager", "kmskeyarn")) => self.secrets_key_arn()?,
            Some(("secretsmanager", name)) if self.action.starts_with("secretsmanager:") => {
                match name.strip_prefix("resourcetag/") {
                    Some(tag) => self.resource_tag(tag),
                    None => Values::Absent,
                }
            }
            _ => match self.declared_tag(key) {
                Some(tag) => self.resource_tag(tag),
                None => self.session_claim(key),
            },
        };
        match found {
            Values::Absent => self.request_key(key),
            found => Ok(found),
        }
    }
}

/// Returns the name of the key that `target` refers to, if any. The key may be another account's,
/// and need not exist.
fn named(
    core: &Core,
    target: &Target<'_>,
    caller: &Caller,
    region: &Region,
) -> Result<Option<KeyName>, Failure> {
    let reference = match *target {
        Target::Key { reference, .. } => reference,
        Target::Ciphertext {
            reference: Some(reference),
            ..
        } => reference,
        Target::Ciphertext { ciphertext, .. } => {
            let found = resolve::key_of_ciphertext(&core.records, ciphertext, region)?;
            return Ok(found.map(|key| key.name.clone()));
        }
        _ => return Ok(None),
    };
    Ok(
        match Reference::parse(reference, Naming::KeyOrAlias, caller, region)? {
            Reference::Key(name) => Some(name),
            Reference::Alias(name) => core.records.alias(&name)?.map(|alias| KeyName {
                account: name.account,
                region: name.region.clone(),
                id: alias.record.target.clone(),
            }),
        },
    )
}

impl<'r, 'i> RequestContext<'r, 'i> {
    /// Returns the condition keys from the operation's input.
    pub(crate) fn keys(&self) -> &Keys<'i> {
        self.filled.get_or_init(|| {
            let mut keys = Keys::default();
            (self.fill)(&mut keys);
            keys
        })
    }

    /// Looks up `key` in the operation's input, then in the HTTP request.
    fn request_key(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        match self.keys().values(key)? {
            Values::Absent => {
                let mut keys = self.source.condition_keys.iter();
                let found = keys.find(|(name, _)| *name == key);
                Ok(found.map_or(Values::Absent, |(_, value)| one(value.as_str())))
            }
            found => Ok(found),
        }
    }

    /// Looks up a claim of the OIDC token that started the caller's session.
    fn session_claim(&self, key: &str) -> Values<'_> {
        let session = self.caller.session.as_ref();
        let Some(claims) = session.and_then(|session| session.record.claims.as_ref()) else {
            return Values::Absent;
        };
        match key.strip_prefix(claims.key_prefix.as_str()) {
            Some("aud") => one(claims.audience.as_str()),
            Some("sub") => one(claims.subject.as_str()),
            Some("amr") => several(claims.methods.iter().map(String::as_str)),
            _ => Values::Absent,
        }
    }

    fn global(&self, name: &str) -> Result<Values<'_>, Undetermined> {
        if let Some(tag) = name.strip_prefix("principaltag/") {
            return Ok(self.caller.tag(tag).map_or(Values::Absent, one));
        }
        if let Some(tag) = name.strip_prefix("resourcetag/") {
            return Ok(self.resource_tag(tag));
        }
        // Neither the subject of an OIDC token nor an anonymous caller is an IAM principal.
        let is_nobody = matches!(self.caller.identity, Identity::Web(_));
        let is_anonymous = matches!(self.caller.identity, Identity::Anonymous);
        let values = match name {
            "principaltype" | "userid" if is_nobody => Values::Absent,
            "principalaccount" if is_anonymous => one("anonymous"),
            "principalarn" | "principalaccount" if is_nobody || is_anonymous => Values::Absent,
            "principalarn" => one(self.caller.principal_arn()),
            "principalaccount" => one(self.caller.account.as_str()),
            "principaltype" => one(self.caller.principal_type()),
            "principalisawsservice" => truth(matches!(self.caller.identity, Identity::Service)),
            "principalservicename" => match self.caller.identity {
                Identity::Service => one(self.caller.arn.as_str()),
                _ => Values::Absent,
            },
            "principalservicenameslist" => match self.caller.identity {
                Identity::Service => several([self.caller.arn.as_str()].into_iter()),
                _ => Values::Absent,
            },
            "userid" => one(self.caller.user_id.as_str()),
            "username" => match &self.caller.identity {
                Identity::User(user) => one(user.record.entity.name.as_str()),
                _ => Values::Absent,
            },
            "sourceip" if self.source.via.is_none() => one(self.source.address.to_string()),
            "securetransport" => truth(self.source.is_secure),
            "useragent" if !self.source.user_agent.is_empty() => {
                one(self.source.user_agent.as_str())
            }
            "currenttime" => one(iso8601(self.now())),
            "epochtime" => one(self.now().seconds().to_string()),
            "requestedregion" => one(self.region.as_str()),
            "resourceaccount" => one(self.owner.to_string()),
            _ => self.session(name).unwrap_or_else(|| self.via(name)),
        };
        Ok(values)
    }

    fn now(&self) -> UnixMillis {
        self.core.access_time()
    }

    /// Looks up the condition key `aws:NAME`, if it is one that only temporary credentials have.
    fn session(&self, name: &str) -> Option<Values<'_>> {
        let session = &self.caller.session.as_ref()?.record;
        let second_factor = self.caller.second_factor();
        match name {
            "tokenissuetime" => Some(one(iso8601(session.issued.into()))),
            // An MFA code in the request takes precedence over the MFA state of the session.
            "multifactorauthpresent" | "multifactorauthage"
                if self.keys().has(MULTI_FACTOR_AUTH_PRESENT) =>
            {
                None
            }
            "multifactorauthpresent" => Some(truth(second_factor.is_some())),
            "multifactorauthage" => {
                let now = self.core.session_time(session);
                let age = second_factor.map(|verified| now.since(verified));
                age.map(|age| one(age.as_secs().to_string()))
            }
            "sourceidentity" => session.source_identity.as_deref().map(one),
            "federatedprovider" => session.provider.as_deref().map(one),
            _ => None,
        }
    }

    /// Looks up the condition key `aws:NAME`, if it describes the service, such as S3, through
    /// which the request came. Clients cannot set these values.
    fn via(&self, name: &str) -> Values<'_> {
        let via = self.source.via.as_ref();
        let text =
            |value: Option<&'r String>| value.map_or(Values::Absent, |text| one(text.as_str()));
        let is_forwarded = via.is_some() && !matches!(self.caller.identity, Identity::Service);
        match name {
            "viaawsservice" => truth(is_forwarded),
            "viaawsmcpservice" => truth(false),
            "calledvia" | "calledviafirst" | "calledvialast" if is_forwarded => {
                let service = via.map(|via| via.principal.as_str()).unwrap_or_default();
                match name {
                    "calledvia" => several([service].into_iter()),
                    _ => one(service),
                }
            }
            "sourcearn" => text(via.and_then(|via| via.source_arn.as_ref())),
            "sourceaccount" => text(via.and_then(|via| via.source_account.as_ref())),
            _ => Values::Absent,
        }
    }

    /// The tags of the resource.
    pub(super) fn resource_tag_records(&self) -> &'r [TagRecord] {
        self.key.map_or(self.resource_tags, |key| &key.record.tags)
    }

    fn resource_tag(&self, name: &str) -> Values<'_> {
        let pairs = self.resource_tag_records().iter();
        pair(
            pairs.map(|tag| (tag.key.as_str(), tag.value.as_str())),
            name,
        )
    }

    /// Returns the tag name in the condition key `key`, if `key` begins with a resource tag prefix
    /// that the action's service declares, such as `ssm:resourcetag/`.
    fn declared_tag<'k>(&self, key: &'k str) -> Option<&'k str> {
        let (prefix, tag) = key.split_at_checked(key.find('/')? + 1)?;
        let declared = self.core.catalog.condition_keys(self.action);
        declared
            .iter()
            .any(|own| own.eq_ignore_ascii_case(prefix))
            .then_some(tag)
    }

    fn of_key(&self, name: &str) -> Result<Values<'_>, Undetermined> {
        match name {
            // The encryption context comes from the input, where `values` looks if this returns
            // `Absent`. It is matched first because policies use it most often.
            _ if name.starts_with("encryptioncontext") => return Ok(Values::Absent),
            "calleraccount" | "viaservice" | "grantisforawsresource" => {
                return Ok(self.of_caller(name));
            }
            "reencryptonsamekey" => return self.on_same_key(),
            "granteeprincipal" | "retiringprincipal" => return self.principal(name),
            _ => {}
        }
        if let Some(measured) = name.strip_prefix("recipientattestation:") {
            return Ok(self.attested(measured));
        }
        let Some(key) = self.key else {
            return Ok(Values::Absent);
        };
        Ok(match name {
            "resourcealiases" => return self.aliases(key),
            "trailingdayswithoutkeyusage" if self.is_one_of(ENDING_USE) => {
                return self.idle_days(key);
            }
            _ => KeyTraits::of(&key.record).values(name),
        })
    }

    fn is_one_of(&self, actions: &[&str]) -> bool {
        let mut actions = actions.iter();
        actions.any(|action| action.eq_ignore_ascii_case(self.action))
    }

    /// Looks up a `kms:` key that describes the caller rather than the input.
    fn of_caller(&self, name: &str) -> Values<'_> {
        let prefix = self.action.get(..4);
        let is_of_kms = prefix.is_some_and(|prefix| prefix.eq_ignore_ascii_case("kms:"));
        if !is_of_kms || self.is_one_of(WITHOUT_CALLER_KEYS) {
            return Values::Absent;
        }
        match name {
            "calleraccount" => one(self.caller.account.as_str()),
            "viaservice" if !self.is_one_of(OF_CUSTOM_KEY_STORES) => self.via_service(),
            "grantisforawsresource" if self.is_one_of(OF_GRANTS) => {
                truth(self.source.via.is_some())
            }
            _ => Values::Absent,
        }
    }

    fn on_same_key(&self) -> Result<Values<'_>, Undetermined> {
        let Some([source, destination]) = &self.keys().both_sides else {
            return Ok(Values::Absent);
        };
        let named = |target| match named(self.core, target, self.caller, self.region) {
            // An invalid reference is refused later, when its own target is authorized.
            Err(Failure::Refused(_)) => Ok(None),
            found => found.map_err(|_| Undetermined),
        };
        let (source, destination) = (named(source)?, named(destination)?);
        Ok(truth(source.is_some() && source == destination))
    }

    /// secretsmanager:KmsKeyArn: the key that the request's KmsKeyId names, also through an alias.
    fn secrets_key_arn(&self) -> Result<Values<'_>, Undetermined> {
        let Values::One(key_id) = self.keys().listed("secretsmanager:kmskeyid") else {
            return Ok(Values::Absent);
        };
        let key_id = if key_id.is_empty() {
            DEFAULT_KEY
        } else {
            &*key_id
        };
        let written = qualified_key_id(self.owner, self.region, key_id);
        let target = Target::Key {
            reference: &written,
            naming: Naming::KeyOrAlias,
        };
        match named(self.core, &target, self.caller, self.region) {
            Ok(Some(key)) => Ok(one(key.arn())),
            // If the name resolves to no key, use it as written. It may be the alias of the AWS
            // managed key, which is created only on first use.
            Ok(None) | Err(Failure::Refused(_)) => Ok(one(written.clone())),
            Err(_) => Err(Undetermined),
        }
    }

    /// Returns a principal that the request names. A unique ID is replaced by its ARN, because both
    /// name the same principal.
    fn principal(&self, name: &str) -> Result<Values<'_>, Undetermined> {
        let written = match name {
            "granteeprincipal" => self.keys().listed("kms:granteeprincipal"),
            _ => self.keys().listed("kms:retiringprincipal"),
        };
        let Values::One(text) = &written else {
            return Ok(written);
        };
        let Some(Principal::UniqueId(id)) = Principal::parse("AWS", text) else {
            return Ok(written);
        };
        let partition = self.region.partition();
        let found = principal_with_id(&self.core.records, &id, partition);
        Ok(found.map_err(|_| Undetermined)?.map_or(written, one))
    }

    /// Returns the canonical ARN of a managed policy that the request names, so that a caller
    /// cannot bypass a condition on that ARN by writing it in another letter case.
    fn managed_policy(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        let written = self.keys().listed(key);
        let Values::One(text) = &written else {
            return Ok(written);
        };
        let found = managed_with_arn(&self.core.records, self.caller, text);
        let found = found.map_err(|_| Undetermined)?;
        Ok(found.map_or(written, |found| one(found.arn(self.caller.partition()))))
    }

    /// KMS Developer Guide, "kms:RecipientAttestation:ImageSha384" and ":PCR<PCR_ID>": the values
    /// are lowercase hexadecimal without a prefix.
    fn attested(&self, measured: &str) -> Values<'_> {
        let attestation = self.attested.get_or_init(|| {
            let verified = attested(self.core, self.keys().recipient)?;
            // The operation itself refuses an invalid document.
            verified.ok()
        });
        let Some(attestation) = attestation else {
            return Values::Absent;
        };
        let measurement = match measured {
            "imagesha384" => attestation.image_sha384(),
            _ => {
                let mut registers = attestation.pcrs.iter();
                let found = registers.find(|(register, _)| format!("pcr{register}") == measured);
                found.map(|(_, measurement)| measurement.as_slice())
            }
        };
        measurement.map_or(Values::Absent, |bytes| one(hex::encode(bytes)))
    }

    /// Whole days since the key was last used, or since it was created.
    fn idle_days(&self, key: &Key) -> Result<Values<'_>, Undetermined> {
        let used =
            last_use::of(self.core, &self.core.last_uses, &key.name).map_err(|_| Undetermined)?;
        let since = used.map_or(key.record.created, |used| used.time);
        if self.core.may_lack_use(Some(since)).unwrap_or(true) {
            return Err(Undetermined);
        }
        // Uses are dated by the system clock. If that clock jumps ahead, the key must not look
        // idle, so the current time is capped at domain time, the server's own clock, which does
        // not follow such a jump at once.
        let now = self.core.env.clock.now().min(self.core.domain_time());
        let idle = now.0.saturating_sub(UnixMillis::from(since).0);
        Ok(one((idle.max(0) / DAY_MILLIS).to_string()))
    }

    /// Returns the regional endpoint of the service that calls KMS on the caller's behalf. It is
    /// absent if that service is itself the caller (KMS Developer Guide, `kms:ViaService`).
    fn via_service(&self) -> Values<'_> {
        match &self.source.via {
            Some(via) if !matches!(self.caller.identity, Identity::Service) => {
                one(via.endpoint(self.region))
            }
            Some(_) | None => Values::Absent,
        }
    }

    /// Returns kms:ResourceAliases. It is undetermined for a key with more aliases than AWS allows
    /// (KMS quotas, "Aliases per KMS key").
    fn aliases(&self, key: &Key) -> Result<Values<'_>, Undetermined> {
        let records = &self.core.records;
        let page = records.list_key_aliases(&key.name, None, ALIASES_PER_KEY_MAX + 1);
        let page = page.map_err(|_| Undetermined)?;
        if page.records.len() > ALIASES_PER_KEY_MAX {
            return Err(Undetermined);
        }
        let names = page.records.into_iter();
        Ok(Values::Many(names.map(|alias| alias.name.into()).collect()))
    }
}

//! A question after its look-ups: who asks, for what, with which condition keys.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strongroom_aws::kms::EncryptionContextType;
use strongroom_aws::text::{self, Where};
use strongroom_base::id::{AccountId, Region};
use strongroom_core::access::authorize::{
    Denied, Keys, Requester, ResourceRef, Verdict, denied_in_bucket, secrets,
};
use strongroom_core::access::needs::{KeyNeed, Relation, key_with_arn};
use strongroom_core::access::resolve::{self, Naming, Reference};
use strongroom_core::access::spelling::known_actions;
use strongroom_core::call::{Source, Via};
use strongroom_core::failure::Failure;
use strongroom_core::identity::{
    Bound, Caller, Identity, Role, Session, bound, policies_of, policy_arn, role_arn, user_arn,
};
use strongroom_core::operation::{Op, ResourceKind};
use strongroom_core::request::nested;
use strongroom_core::storage::buckets::Bucket;
use strongroom_core::storage::key::{Key, alias_arn};
use strongroom_core::storage::records::{GrantId, KeyState, SessionOf, SessionRecord, TagRecord};
use strongroom_core::storage::repository::{EntityName, Repository};
use strongroom_core::storage::secrets::SecretName;
use strongroom_core::unsealed::Core;
use strongroom_policy::{Arn, Context, Decision, MapContext, Outcome, Principal, Values, folded};
use strongroom_service_secretsmanager::repository::{SecretRecords, look_up};
use strongroom_service_secretsmanager::secret::Secret;
use strongroom_service_ssm::name::ParameterName;
use strongroom_service_ssm::queries::parameter;

use super::CONTEXT_VALUES_MAX;
use super::{ExplainQuestion, Unexplained};

/// The name of the session that a role is asked about as.
const SESSION_NAME: &str = "explain";
const SESSION_SECONDS: u64 = 3600;
const PAIR_PREFIX: &str = "kms:encryptioncontext:";
const TAG_PREFIX: &str = "aws:requesttag/";
/// Prefixes of condition keys that stand for one pair of a map, and so have one value.
pub(crate) const PAIR_PREFIXES: [&str; 2] = [PAIR_PREFIX, TAG_PREFIX];
const PRINCIPAL_TAG_PREFIX: &str = "aws:principaltag/";
const RESOURCE_TAG_PREFIX: &str = "aws:resourcetag/";
/// Condition keys that describe the connection, for which a question assumes a local one.
const CONNECTION_KEYS: [&str; 3] = ["aws:sourceip", "aws:securetransport", "aws:useragent"];

/// The condition keys that can have several values even when they have one (IAM User Guide, "Multivalued context
/// keys").
const MULTIVALUED: &[&str] = &[
    "aws:calledvia",
    "aws:principalorgpaths",
    "aws:principalservicenameslist",
    "aws:tagkeys",
    "kms:encryptioncontextkeys",
    "kms:grantoperations",
    "kms:resourcealiases",
];

/// What a question is about.
#[derive(Clone)]
pub(crate) enum Resource {
    /// Nothing in particular.
    Nothing,
    /// Something only identity policies speak of: its ARN and tags.
    Own(String, Vec<TagRecord>),
    /// A role that is to be assumed, with its ARN.
    Role(String, Arc<Role>),
    /// A key, and the alias that the question names it by.
    Key(Arc<Key>, Option<String>),
    /// A secret.
    Secret(Arc<Secret>),
    /// A bucket or one of its objects, with the ARN of either.
    InBucket(String, Arc<Bucket>),
}

impl Resource {
    /// Looks up an existing key, secret, parameter or bucket, in any account and Region.
    pub(crate) fn with_arn(records: &Repository, arn: &str) -> Result<Option<Self>, Failure> {
        Ok(match (arn.split(':').nth(2), ParameterName::of_arn(arn)) {
            (_, Some(name)) => parameter(records, &name)?
                .map(|it| Self::Own(arn.to_owned(), it.record.tags.clone())),
            (Some("kms"), _) => key_with_arn(records, arn)?.map(|key| Self::Key(key, None)),
            (Some("s3"), _) => {
                let bucket = records.bucket(arn.rsplit(':').next().unwrap_or_default())?;
                bucket.map(|bucket| Self::InBucket(arn.to_owned(), bucket))
            }
            _ => records.secret_with_arn(arn)?.map(Self::Secret),
        })
    }

    /// Returns the Region in which it is called, which is that of `call` unless it is a key or secret.
    pub(crate) fn region<'r>(&'r self, call: &'r strongroom_core::call::Call<'_>) -> &'r Region {
        match self {
            Self::Key(key, _) => &key.name.region,
            Self::Secret(secret) => &secret.record.region,
            _ => &call.region,
        }
    }

    /// Its ARN, `*` of nothing in particular.
    pub(crate) fn arn(&self) -> &str {
        match self {
            Self::Nothing => "*",
            Self::Own(arn, _) | Self::Role(arn, _) | Self::InBucket(arn, _) => arn,
            Self::Key(key, _) => &key.arn,
            Self::Secret(secret) => &secret.arn,
        }
    }

    /// Returns the tags that `aws:ResourceTag` tests.
    pub(crate) fn tags(&self) -> &[TagRecord] {
        match self {
            Self::Nothing | Self::InBucket(..) => &[],
            Self::Own(_, tags) => tags,
            Self::Role(_, role) => &role.record.tags,
            Self::Key(key, _) => &key.record.tags,
            Self::Secret(secret) => &secret.record.tags,
        }
    }

    /// Returns the signing name of its service.
    pub(crate) fn service(&self) -> &str {
        self.arn().split(':').nth(2).unwrap_or_default()
    }

    /// Returns it without its policy, if only identity-based policies decide on `action`.
    pub(crate) fn for_action(&self, action: &str) -> Self {
        match self {
            Self::Key(..) | Self::Secret(_) if action.starts_with("strongroom:") => {
                Self::Own(self.arn().to_owned(), self.tags().to_vec())
            }
            _ => self.clone(),
        }
    }

    /// Adds the condition keys that every request about it has.
    pub(crate) fn condition_keys(&self, keys: &mut Keys<'_>) {
        if let Self::Secret(secret) = self {
            secrets::condition_keys(&**secret, keys);
        }
    }

    /// Returns the call of KMS that its service declares for `action`.
    pub(crate) fn key_need(&self, core: &Core, action: &str) -> Result<Option<KeyNeed>, Failure> {
        (core.catalog.needs(self.service()).key_need)(&core.records, self.arn(), action)
    }

    /// Returns the keys or secrets that its service declares to give the same access.
    pub(crate) fn relatives(&self, core: &Core) -> Result<Vec<(Self, Relation)>, Failure> {
        let (records, mut found) = (&core.records, Vec::new());
        for relative in (core.catalog.needs(self.service()).relatives)(records, self.arn())? {
            let resource = Self::with_arn(records, &relative.arn)?;
            found.extend(resource.map(|resource| (resource, relative.relation)));
        }
        Ok(found)
    }

    /// Returns its copies in other Regions, each of which gives the same keys or values.
    pub(crate) fn replicas(&self, core: &Core) -> Result<Vec<Self>, Failure> {
        let relatives = self.relatives(core)?.into_iter();
        let copies = relatives.filter(|(_, relation)| matches!(relation, Relation::Replica));
        Ok(copies.map(|(copy, _)| copy).collect())
    }

    /// Decides as for a real call, and returns the grant that decided.
    pub(crate) fn decide<'i>(
        &self,
        requester: &Requester<'_>,
        action: &str,
        fill: &dyn Fn(&mut Keys<'i>),
    ) -> Result<(Decision, Option<GrantId>), Failure> {
        let (mut decision, grant) = requester.explain(action, &self.resource_ref(), fill)?;
        // A replica is also subject to a Deny that names its primary.
        if let Self::Secret(secret) = self
            && let Verdict::Denied(Denied(denial)) =
                secrets::decide(requester, action, &**secret, fill)?
        {
            decision.outcome = Outcome::Denied(denial);
        }
        Ok((decision, grant))
    }

    /// It as decisions take it.
    pub(crate) fn resource_ref(&self) -> ResourceRef<'_> {
        match self {
            Self::Nothing => ResourceRef::Own("*", &[]),
            Self::Own(arn, tags) => ResourceRef::Own(arn, tags),
            Self::Role(arn, role) => {
                let account = role.record.entity.account;
                ResourceRef::Guarded(arn, account, &role.trust, &role.record.tags)
            }
            Self::Key(key, _) => ResourceRef::Key(key),
            Self::Secret(secret) => secrets::resource_ref(&**secret),
            Self::InBucket(arn, bucket) => ResourceRef::InBucket(arn, bucket),
        }
    }
}

/// A question after its look-ups.
pub(crate) struct Posed {
    pub(super) action: String,
    pub(crate) resource: Resource,
    pub(super) caller: Caller,
    pub(super) source: Source,
    pub(super) region: Region,
    pub(crate) stated: MapContext,
    pub(super) pairs: EncryptionContextType,
    pub(super) tags: Vec<(String, String)>,
}

impl Posed {
    /// Looks up what `question` names.
    pub(super) fn new(core: &Core, question: &ExplainQuestion) -> Result<Self, Unexplained> {
        let action = action(core, &question.action)?;
        let named = question.resource.as_deref().unwrap_or("*");
        let region = region(named, &question.region)?;
        let caller = caller(core, &question.principal, named, &region)?;
        let via = matches!(caller.identity, Identity::Service).then(|| Via {
            principal: caller.arn.clone(),
            source_arn: stated(question, "aws:sourcearn"),
            source_account: stated(question, "aws:sourceaccount"),
        });
        let finding = Finding {
            core,
            caller: &caller,
            region: &region,
            action: &action,
        };
        let resource = finding.resource(named)?;
        let source = Source {
            address: [127, 0, 0, 1].into(),
            user_agent: String::new(),
            is_secure: via.is_some(),
            tls: None,
            condition_keys: Vec::new(),
            via,
        };
        let mut posed = Self::plain(&caller, &action, &resource, source, &region);
        posed.state(&question.context)?;
        Ok(posed)
    }

    /// Returns a request without inputs that a condition could test.
    pub(crate) fn plain(
        caller: &Caller,
        action: &str,
        resource: &Resource,
        source: Source,
        region: &Region,
    ) -> Self {
        Self {
            action: action.to_owned(),
            resource: resource.for_action(action),
            caller: caller.clone(),
            source,
            region: region.clone(),
            stated: MapContext::new(),
            pairs: EncryptionContextType::default(),
            tags: Vec::new(),
        }
    }

    /// Returns the call of KMS that this one makes, for each remaining key of the current version.
    pub(crate) fn on_keys(
        &self,
        core: &Core,
        need: &KeyNeed,
        context: &[(String, String)],
    ) -> Result<Vec<(Arc<Key>, Self)>, Failure> {
        let mut calls = Vec::new();
        for arn in need.versions.first().into_iter().flatten() {
            let Some(key) = key_with_arn(&core.records, arn)? else {
                continue;
            };
            let resource = Resource::Key(Arc::clone(&key), None);
            let source = nested::source(&format!("{}.amazonaws.com", self.resource.service()));
            let mut posed = Self::plain(&self.caller, need.action, &resource, source, &self.region);
            for (name, value) in &need.context {
                posed.pairs.0.insert((*name).into(), value.as_str().into());
            }
            // The service passes on its caller, but neither its connection nor its resource.
            for (name, value) in context {
                let name = folded(name);
                if name.starts_with("aws:")
                    && !CONNECTION_KEYS.contains(&name.as_str())
                    && !name.starts_with(RESOURCE_TAG_PREFIX)
                {
                    posed.stated.set_one(&name, value);
                }
            }
            calls.push((key, posed));
        }
        Ok(calls)
    }

    fn state(&mut self, values: &[(String, String)]) -> Result<(), Unexplained> {
        if values.len() > CONTEXT_VALUES_MAX {
            let text = format!("more than {CONTEXT_VALUES_MAX} values of condition keys");
            return Err(Unexplained::Question(text));
        }
        let mut stated: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (key, value) in values {
            let folded = folded(key);
            if let Some(name) = suffix(key, &folded, PAIR_PREFIX) {
                self.pairs.0.insert(name.into(), value.as_str().into());
            } else if let Some(name) = suffix(key, &folded, TAG_PREFIX) {
                self.tags.push((name.to_owned(), value.clone()));
            } else {
                stated.entry(folded).or_default().push(value.clone());
            }
        }
        for (key, mut values) in stated {
            match values.pop() {
                Some(only) if values.is_empty() && !MULTIVALUED.contains(&key.as_str()) => {
                    self.stated.set_one(&key, only);
                }
                last => {
                    values.extend(last);
                    self.stated.set_many(&key, values);
                }
            }
        }
        Ok(())
    }

    /// What decides.
    pub(crate) fn requester<'p>(&'p self, core: &'p Core) -> Result<Requester<'p>, Failure> {
        Ok(Requester {
            core,
            caller: Cow::Borrowed(&self.caller),
            region: &self.region,
            source: &self.source,
            policies: policies_of(&core.records, &self.caller)?,
            shown: &[],
            stated: Some(&self.stated),
        })
    }

    /// What fills in the condition keys that an input would have.
    pub(super) fn fill<'p>(&'p self) -> impl Fn(&mut Keys<'p>) + 'p {
        move |keys| {
            if let Resource::Key(_, Some(alias)) = &self.resource {
                keys.one("kms:requestalias", alias.as_str());
            }
            self.resource.condition_keys(keys);
            if !self.pairs.0.is_empty() {
                keys.encryption_context(Some(&self.pairs));
            }
            let tags = self.tags.iter();
            keys.request_tag_texts(tags.map(|(key, value)| (key.as_str(), value.as_str())));
        }
    }

    /// What the client is told, if it is a no.
    pub(super) fn message(&self, requester: &Requester<'_>, decision: &Decision) -> Option<String> {
        let denial = match decision.outcome {
            Outcome::Allowed => return None,
            Outcome::Denied(denial) => Denied(denial),
        };
        let place = match &self.resource {
            Resource::Key(key, _) if key.name.account != self.caller.account => {
                if !denial.is_of_callers_side() {
                    return Some(self.unseen(requester));
                }
                Where::ThisResource
            }
            resource => Where::Resource(resource.arn()),
        };
        let refusal = match self.resource.resource_ref() {
            resource_ref @ ResourceRef::InBucket(..) => {
                denied_in_bucket(requester, &self.action, &resource_ref, &denial)
            }
            _ => requester.refusal(&self.action, place, &denial),
        };
        match refusal {
            Failure::Refused(refusal) => refusal.message,
            _ => None,
        }
    }

    /// What the client is told of a key that it may not know of.
    pub(super) fn unseen(&self, requester: &Requester<'_>) -> String {
        text::denied_unseen(&requester.caller.arn, &self.action)
    }

    /// Whether operations that need the action reach the key's account.
    pub(super) fn is_in_reach(&self, core: &Core) -> bool {
        let Resource::Key(key, _) = &self.resource else {
            return true;
        };
        if key.name.account == self.caller.account {
            return true;
        }
        let mut operations =
            operations(core).filter(|op| op.actions.contains(&self.action.as_str()));
        operations.any(|op| {
            matches!(
                op.resource,
                ResourceKind::Key | ResourceKind::CiphertextKey | ResourceKind::TwoKeys
            )
        })
    }

    /// Returns caveats of the answer. `open_keys` are the condition keys that could change it.
    pub(super) fn notes(&self, core: &Core, open_keys: &BTreeSet<String>) -> Vec<String> {
        let mut notes = Vec::new();
        if known_action(core, &self.action).is_none() {
            notes.push(format!(
                "no operation is named {}; check the spelling",
                self.action
            ));
        }
        if matches!(self.caller.identity, Identity::Role(..)) {
            let text = "the role is evaluated as a session without session policies";
            notes.push(text.to_owned());
        }
        if CONNECTION_KEYS.iter().any(|key| open_keys.contains(*key)) {
            let text =
                "unless the context says otherwise, the request comes from 127.0.0.1 without TLS";
            notes.push(text.to_owned());
        }
        if open_keys.contains("aws:viaawsservice") {
            let text = "the call is evaluated as a direct one, not as made through a service";
            notes.push(text.to_owned());
        }
        if open_keys
            .iter()
            .any(|key| key.starts_with(RESOURCE_TAG_PREFIX))
        {
            let text =
                "tags of this resource type are not looked up; set them as aws:ResourceTag/KEY";
            notes.push(text.to_owned());
        }
        notes.extend(self.resource_note());
        notes
    }

    /// Names what a real call needs besides this permission.
    fn resource_note(&self) -> Option<String> {
        match (&self.resource, self.action.as_str()) {
            (Resource::Key(key, _), _) if key.state() != KeyState::Enabled => {
                let state = key.state();
                Some(format!(
                    "the key is {state:?}, so an allowed call may still fail"
                ))
            }
            (
                Resource::Secret(secret),
                "secretsmanager:GetSecretValue"
                | "secretsmanager:PutSecretValue"
                | "secretsmanager:UpdateSecret",
            ) => {
                let key = secret.record.kms_key_id.as_ref()?;
                Some(format!(
                    "the call also needs permission to use the secret's KMS key {key}"
                ))
            }
            (Resource::Own(arn, _), _) if arn.contains(":parameter/aws/reference/") => {
                Some("the call also needs secretsmanager:GetSecretValue on the secret".to_owned())
            }
            (_, "strongroom:ShareAccess") => Some(
                "the principal also needs an administrator to give it the level 'share'".to_owned(),
            ),
            (_, "ssm:PutParameter") => {
                Some("a SecureString also needs permission to use its KMS key".to_owned())
            }
            (_, action) if action.starts_with("ssm:GetParameter") => Some(
                "a SecureString also needs kms:Decrypt, and ssm:GetParametersByPath on a path \
                 above a parameter reads it too, unless a policy explicitly denies a read of it"
                    .to_owned(),
            ),
            (Resource::InBucket(..), "s3:GetObject" | "s3:GetObjectVersion" | "s3:PutObject") => {
                Some("with SSE-KMS, the call also needs permission to use the KMS key".to_owned())
            }
            _ => None,
        }
    }

    /// Decides as for a real call, and returns the grant that decided.
    pub(crate) fn decide(
        &self,
        requester: &Requester<'_>,
    ) -> Result<(Decision, Option<GrantId>), Failure> {
        self.resource.decide(requester, &self.action, &self.fill())
    }

    /// Returns whether a real request could give the condition key `key` a value of its own.
    pub(super) fn leaves_open(&self, context: &dyn Context, key: &str) -> bool {
        let is_absent = |context: &dyn Context| matches!(context.values(key), Ok(Values::Absent));
        if self.assumes(key) {
            return is_absent(&self.stated);
        }
        let has_unknown_tags =
            matches!(&self.resource, Resource::Own(arn, _) if !arn.contains(":iam:"));
        let is_stored = key == "kms:resourcealiases"
            || (key.starts_with(RESOURCE_TAG_PREFIX) && !has_unknown_tags)
            || key.starts_with(PRINCIPAL_TAG_PREFIX);
        !is_stored && is_absent(context)
    }

    /// Returns whether the question assumes a value for `key` that a real request need not have.
    fn assumes(&self, key: &str) -> bool {
        let is_direct = self.source.via.is_none();
        let is_role = matches!(self.caller.identity, Identity::Role(..));
        match key {
            "aws:currenttime" | "aws:epochtime" => true,
            "aws:tokenissuetime" => is_role,
            "aws:userid" => self.role_id().is_some(),
            "aws:viaawsservice" => is_direct,
            // A session tag adds to the role's tags, or overrides one of them.
            _ if key.starts_with(PRINCIPAL_TAG_PREFIX) => is_role,
            _ => is_direct && CONNECTION_KEYS.contains(&key),
        }
    }

    /// Returns the unique ID of the role, if the question is about a role and not one session.
    pub(super) fn role_id(&self) -> Option<&str> {
        let (role, session) = self.caller.user_id.split_once(':')?;
        (matches!(self.caller.identity, Identity::Role(..)) && session == SESSION_NAME)
            .then_some(role)
    }
}

/// What a question says of a condition key, which constraints of grants may ask for, too.
fn stated(question: &ExplainQuestion, key: &str) -> Option<String> {
    let mut stated = question.context.iter();
    let found = stated.find(|(name, _)| folded(name) == key)?;
    Some(found.1.clone())
}

/// What follows `prefix` in `key`, in the case in which it was written.
fn suffix<'k>(key: &'k str, folded: &str, prefix: &str) -> Option<&'k str> {
    folded.strip_prefix(prefix).and(key.get(prefix.len()..))
}

fn action(core: &Core, text: &str) -> Result<String, Unexplained> {
    let is_plain = text.split_once(':').is_some_and(|(service, name)| {
        [service, name].into_iter().all(|part| {
            !part.is_empty()
                && part
                    .bytes()
                    .all(|it| it.is_ascii_alphanumeric() || it == b'-')
        })
    });
    if !is_plain {
        let text = format!("'{text}' is not an action; expected SERVICE:NAME without wildcards");
        return Err(Unexplained::Question(text));
    }
    let known = known_action(core, text).unwrap_or(text);
    if known == "kms:RetireGrant" {
        let text = "the grant itself determines who may retire it; see `aws kms list-grants`";
        return Err(Unexplained::Question(text.to_owned()));
    }
    Ok(known.to_owned())
}

fn operations(core: &Core) -> impl Iterator<Item = &'static Op> {
    core.catalog.rows().iter().map(|row| &row.op)
}

fn known_action(core: &Core, text: &str) -> Option<&'static str> {
    known_actions(core.catalog).find(|action| action.eq_ignore_ascii_case(text))
}

/// The Region of a key, secret or parameter that is named by ARN, otherwise the one that is said.
pub(super) fn region(resource: &str, said: &str) -> Result<Region, Unexplained> {
    let arn: Option<Arn> = resource.parse().ok();
    let of_key = arn.filter(|arn| matches!(arn.service(), "kms" | "secretsmanager" | "ssm"));
    let text = of_key.as_ref().map_or(said, Arn::region);
    let region = text.parse();
    region.map_err(|_| Unexplained::Question(format!("'{text}' is not a Region")))
}

fn caller(
    core: &Core,
    principal: &str,
    resource: &str,
    region: &Region,
) -> Result<Caller, Unexplained> {
    let refused = |text: &str| Err(Unexplained::Question(format!("{principal}: {text}")));
    if let Some(Principal::Service(name)) = Principal::parse("Service", principal) {
        let owner = match resource.parse::<Arn>() {
            Ok(arn) if arn.service() == "s3" => bucket_of(core, &arn)?.map(|it| it.record.account),
            arn => arn.ok().and_then(|arn| arn.account().parse().ok()),
        };
        return match owner {
            Some(account) => Ok(Caller::service(&name, account)),
            None => refused("a service has no account, so name an existing resource by its ARN"),
        };
    }
    let partition = region.partition();
    match (
        Principal::parse("AWS", principal),
        bound(core, "AWS", principal, partition)?,
    ) {
        (None, _) => refused("expected the ARN, ID or service name of a principal"),
        (Some(Principal::Anyone), _) => refused("name a single principal"),
        (_, Bound::Absent) => refused("there is no such principal"),
        (Some(Principal::Account { account, .. }), Bound::AsWritten) => {
            Ok(Caller::root(account, String::new(), region))
        }
        (_, Bound::ById(_, id)) => match caller_with_id(core, &id, region)? {
            Some(caller) => Ok(caller),
            None => refused("there is no such principal"),
        },
        (_, Bound::AsWritten) => {
            refused("a federated user's permissions are in its token, and cannot be evaluated")
        }
    }
}

/// Looks up the bucket in the ARN of a bucket or an object.
pub(crate) fn bucket_of(core: &Core, arn: &Arn) -> Result<Option<Arc<Bucket>>, Failure> {
    core.records
        .bucket(arn.resource().split('/').next().unwrap_or_default())
}

/// Returns the root or user with this unique ID, or a new session of the role.
pub(crate) fn caller_with_id(
    core: &Core,
    id: &str,
    region: &Region,
) -> Result<Option<Caller>, Failure> {
    if let Ok(account) = id.parse() {
        return Ok(Some(Caller::root(account, String::new(), region)));
    }
    if let Some(user) = core.records.user_with_id(id)? {
        return Ok(Some(Caller::user(user, String::new(), region)));
    }
    let (role, name) = id.split_once(':').unwrap_or((id, SESSION_NAME));
    session(core, SessionOf::Role(role.to_owned()), name, region)
}

/// Returns the caller in a new session without session policies, if its user or role exists.
pub(crate) fn session(
    core: &Core,
    of: SessionOf,
    name: &str,
    region: &Region,
) -> Result<Option<Caller>, Failure> {
    let now = core.env.clock.now();
    let end = now.plus(std::time::Duration::from_secs(SESSION_SECONDS));
    let session = Session::new(SessionRecord::unlimited(of, name, now.into(), end.into()))?;
    Caller::of_session(&core.records, Arc::new(session), region)
}

/// What is needed to find out what a resource is.
pub(crate) struct Finding<'f> {
    pub core: &'f Core,
    pub caller: &'f Caller,
    pub region: &'f Region,
    pub action: &'f str,
}

impl Finding<'_> {
    pub(crate) fn resource(&self, text: &str) -> Result<Resource, Unexplained> {
        if text == "*" || self.action == "ssm:DescribeParameters" {
            return Ok(Resource::Nothing);
        }
        match text.parse::<Arn>() {
            Ok(arn) if arn.service() == "iam" => self.entity(text, &arn),
            Ok(arn) if arn.service() == "secretsmanager" => self.secret(text),
            Ok(arn)
                if arn.service() == "ssm"
                    && text.contains(":parameter/")
                    && !text.contains('*') =>
            {
                self.parameter(text)
            }
            Ok(arn) if arn.service() == "s3" => self.in_bucket(text, &arn),
            Ok(arn) if arn.service() != "kms" => Ok(Resource::Own(text.to_owned(), Vec::new())),
            _ if self.action.starts_with("ssm:") => self.parameter(text),
            Err(_) if self.action.starts_with("secretsmanager:") => self.secret(text),
            Err(_) if self.action.starts_with("strongroom:") => match self.key(text) {
                Err(Unexplained::Refused(_)) if text.starts_with('/') => self.parameter(text),
                Err(Unexplained::Refused(_)) if !text.starts_with("alias/") => self.secret(text),
                key => key,
            },
            _ => self.key(text),
        }
    }

    fn parameter(&self, text: &str) -> Result<Resource, Unexplained> {
        let place = (self.caller.account, self.region.clone());
        let name = ParameterName::of_request(&place, self.action, text).map_err(|failure| {
            Unexplained::Question(failure.refusal().message.unwrap_or_default())
        })?;
        // A path has no tags.
        let found = parameter(&self.core.records, &name)?
            .filter(|_| self.action != "ssm:GetParametersByPath");
        let tags = found.map(|found| found.record.tags.clone());
        Ok(Resource::Own(name.arn(), tags.unwrap_or_default()))
    }

    fn in_bucket(&self, text: &str, arn: &Arn) -> Result<Resource, Unexplained> {
        Ok(match bucket_of(self.core, arn)? {
            Some(bucket) => Resource::InBucket(text.to_owned(), bucket),
            None => Resource::Own(text.to_owned(), Vec::new()),
        })
    }

    fn secret(&self, arn: &str) -> Result<Resource, Unexplained> {
        match look_up(self.core, (self.caller.account, self.region), arn)? {
            Some(secret)
                if secret.policy.is_none() && secret.record.account != self.caller.account =>
            {
                let text = "the secret has no resource policy, so no other account can use it";
                Err(Unexplained::Question(text.to_owned()))
            }
            Some(secret) => Ok(Resource::Secret(secret)),
            None if arn.starts_with("arn:") => Ok(Resource::Own(arn.to_owned(), Vec::new())),
            None => {
                let name = SecretName::at(&(self.caller.account, self.region.clone()), arn);
                Ok(Resource::Own(name.arn(secrets::UNKNOWN_SUFFIX), Vec::new()))
            }
        }
    }

    fn key(&self, text: &str) -> Result<Resource, Unexplained> {
        let reference = Reference::parse(text, Naming::KeyOrAlias, self.caller, self.region);
        let reference = reference.map_err(Failure::from)?;
        let alias = match &reference {
            Reference::Alias(alias) => Some(alias),
            Reference::Key(_) => None,
        };
        if let Some(alias) = alias.filter(|_| self.is_on_aliases()) {
            let arn = alias_arn(&alias.region, &alias.account, &alias.name);
            return Ok(Resource::Own(arn, Vec::new()));
        }
        let name = alias.map(|alias| alias.name.clone());
        let key = resolve::key(&self.core.records, &reference)?;
        Ok(Resource::Key(self.core.as_of_now(key), name))
    }

    /// KMS Developer Guide, "Controlling access to aliases": these need permission on the alias, too.
    fn is_on_aliases(&self) -> bool {
        matches!(
            self.action,
            "kms:CreateAlias" | "kms:UpdateAlias" | "kms:DeleteAlias"
        )
    }

    fn entity(&self, text: &str, arn: &Arn) -> Result<Resource, Unexplained> {
        let records = &self.core.records;
        let account: Option<AccountId> = arn.account().parse().ok();
        let account = account.unwrap_or(self.caller.account);
        if self.is_on_trust() && arn.resource().starts_with("role/") {
            let role = records.role(&entity_name(account, arn))?;
            let role = role.filter(|role| role_arn(arn.partition(), &role.record.entity) == text);
            return match role {
                Some(role) => Ok(Resource::Role(text.to_owned(), role)),
                None => Err(Unexplained::Question(format!(
                    "{text}: there is no such role"
                ))),
            };
        }
        if account != self.caller.account && arn.account() != "aws" {
            let text =
                format!("{text}: principals can manage IAM resources of their own account only");
            return Err(Unexplained::Question(text));
        }
        let (_, tags) = entity(records, account, arn)?.unwrap_or_default();
        Ok(Resource::Own(text.to_owned(), tags))
    }

    fn is_on_trust(&self) -> bool {
        let action = self.action.to_ascii_lowercase();
        action.starts_with("sts:assumerole")
            || matches!(action.as_str(), "sts:tagsession" | "sts:setsourceidentity")
    }
}

fn entity_name(account: AccountId, arn: &Arn) -> EntityName {
    let (_, name) = arn.resource().rsplit_once('/').unwrap_or_default();
    EntityName::new(account, name)
}

/// Returns the ARN and tags of the user, role or policy with the name in `arn`, whatever its path.
pub(super) fn entity(
    records: &Repository,
    account: AccountId,
    arn: &Arn,
) -> Result<Option<(String, Vec<TagRecord>)>, Failure> {
    let (name, partition) = (entity_name(account, arn), arn.partition());
    let (kind, _) = arn.resource().split_once('/').unwrap_or_default();
    let found = |arn, tags: &[TagRecord]| (arn, tags.to_vec());
    Ok(match kind {
        "user" => records
            .user(&name)?
            .map(|it| found(user_arn(partition, &it.record.entity), &it.record.tags)),
        "role" => records
            .role(&name)?
            .map(|it| found(role_arn(partition, &it.record.entity), &it.record.tags)),
        "policy" => records
            .managed_policy(&name)?
            .map(|it| found(policy_arn(partition, &it.record.entity), &it.record.tags)),
        _ => None,
    })
}

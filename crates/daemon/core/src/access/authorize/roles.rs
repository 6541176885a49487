//! Authorizes the assumption of roles by their trust policies.
//!
//! A missing role and a forbidden one produce the same error code and message. For another
//! account's role, they also take the same time.

use std::borrow::Cow;
use std::sync::Arc;

use strongroom_aws::error::QueryException;
use strongroom_aws::text;
use strongroom_base::id::AccountId;
use strongroom_policy::{Arn, Denial, PolicyType};

use super::decision::Denied;
use super::{Keys, Requester, ResourceRef, TargetCheck, Verdict};
use crate::call::NotedDenial;
use crate::failure::{Failure, refuse_with};
use crate::identity::oidc::{Registration, Unverified, WebIdentity};
use crate::identity::{Caller, Identity, Role, policies_of, role_arn};
use crate::storage::repository::EntityName;

/// The additional action that requested or inherited session tags need.
const TAG_SESSION: &str = "sts:TagSession";
/// The additional action that a requested or inherited source identity needs.
const SET_SOURCE_IDENTITY: &str = "sts:SetSourceIdentity";

impl<'r> TargetCheck<'r, '_> {
    /// Returns the role `arn`, if the caller may assume it with the request's parameters.
    pub(super) fn role(&self, arn: &str) -> Result<Arc<Role>, Failure> {
        let (account, name) = named(arn).ok_or_else(|| invalid_arn(arn))?;
        let caller = &self.call.caller;
        // STS API, AssumeRole, and IAM User Guide, "Compare AWS STS credentials": an account's root
        // cannot assume a role.
        if matches!(caller.identity, Identity::Root) {
            let text = match self.call.core.settings.development {
                Some(_) => [text::sts::ROOT_ASSUMES_ROLE, text::sts::DEVELOPMENT_ROOT].join(" "),
                None => text::sts::ROOT_ASSUMES_ROLE.to_owned(),
            };
            return Err(refuse_with(QueryException::AccessDenied, text));
        }
        // IAM User Guide, "Compare AWS STS credentials": federated users can call no STS operation
        // except GetCallerIdentity.
        let is_federated = matches!(caller.identity, Identity::FederatedUser(_));
        let found = self.call.core.records.role(&name)?;
        let is_meant = |role: &Arc<Role>| role_arn(caller.partition(), &role.record.entity) == arn;
        let Some(role) = found.filter(is_meant).filter(|_| !is_federated) else {
            let missing = Denial::Missing(PolicyType::Resource);
            self.note_denial(
                self.action,
                &ResourceRef::Own(arn, &[]),
                &missing,
                self.fill,
            );
            return Err(self.denied_role(self.action, &account, arn));
        };
        let fill = |keys: &mut Keys<'r>| {
            (self.fill)(keys);
            inherit(caller, keys);
            if self.call.second_factor.get().is_some() {
                keys.second_factor();
            }
        };
        self.trusted(&role, arn, &fill)?;
        self.call.note_resource(arn.to_owned());
        Ok(role)
    }

    /// Verifies `token`, and returns the role `arn` if its trust policy allows the token's subject.
    pub(super) fn role_for_token(&self, arn: &str, token: &str) -> Result<Arc<Role>, Failure> {
        let (account, name) = named(arn).ok_or_else(|| invalid_arn(arn))?;
        let who = self.identify(&account, token)?;
        let is_named = who.names_role(arn);
        if is_named == Some(false) {
            let text = text::sts::ROLE_NOT_NAMED;
            return Err(refuse_with(QueryException::InvalidIdentityToken, text));
        }
        let found = self.call.core.records.role(&name)?;
        let partition = self.call.caller.partition();
        let is_meant = |role: &Arc<Role>| role_arn(partition, &role.record.entity) == arn;
        let role = found.filter(is_meant).ok_or_else(|| self.denied_token())?;
        let fill = |keys: &mut Keys<'r>| {
            (self.fill)(keys);
            add_claim_keys(who, keys);
            keys.truth("sts:roleauthorizedbyidp", is_named);
        };
        let provider = who.provider_arn(partition, &account);
        // Trust policies name a provider by its ARN or by its host, so both names are evaluated. An
        // Allow for one name suffices, and a Deny for either name refuses the call.
        let callers = [&provider, who.host()]
            .map(|name| Caller::web_identity(account, name, Some(Arc::clone(who))));
        let resource_ref = guarded(&role, arn);
        for action in self.needed(&fill) {
            let mut denials = Vec::new();
            for caller in &callers {
                let requester = self.requester_as(caller)?;
                if let Verdict::Denied(Denied(denial)) =
                    requester.decide(action, &resource_ref, &fill)?
                {
                    denials.push((requester, denial));
                }
            }
            let is_final = |(_, denial): &(_, Denial)| !matches!(denial, Denial::Missing(_));
            if denials.iter().any(is_final) {
                denials.retain(is_final);
            } else if denials.len() < callers.len() {
                continue;
            }
            // The trust policy probably uses only one of the provider's two names. The denial for
            // that name quotes the most statements, so it is the one to record.
            let described = denials.iter().rev();
            let described =
                described.map(|(it, denial)| it.describe(action, &resource_ref, denial, &fill));
            let quoted =
                |noted: &NotedDenial| noted.decision.as_ref().map(|it| it.statements.len());
            if let Some(noted) = described.max_by_key(quoted) {
                self.call.note_denial(noted);
            }
            return Err(self.denied_token());
        }
        self.call.note_resource(arn.to_owned());
        Ok(role)
    }

    /// Verifies the call's OIDC token for `account`. This is repeated whenever the call is retried,
    /// because the account's registration of the identity provider may have changed.
    fn identify(&self, account: &AccountId, token: &str) -> Result<&'r Arc<WebIdentity>, Failure> {
        let (call, core) = (self.call, self.call.core);
        let unverified = Unverified::read(token)?.with_vault_audiences(call.vault_audiences);
        let registration = match unverified.issuer() {
            Some(issuer) => Registration::of(&core.records, account, issuer)?,
            None => Registration::None,
        };
        let now = core.access_time().seconds();
        let providers = core.providers_for(unverified.issuer())?;
        let who = providers.verify(unverified, &registration, now)?;
        Ok(call.web_identity.get_or_init(|| who))
    }

    fn requester_as<'c>(&self, caller: &'c Caller) -> Result<Requester<'c>, Failure>
    where
        'r: 'c,
    {
        Ok(Requester {
            core: self.call.core,
            caller: Cow::Borrowed(caller),
            region: &self.call.region,
            source: &self.call.source,
            policies: policies_of(&self.call.core.records, caller)?,
            shown: &[],
            stated: None,
        })
    }

    fn trusted(&self, role: &Role, arn: &str, fill: &dyn Fn(&mut Keys<'r>)) -> Result<(), Failure> {
        let account = role.record.entity.account;
        for action in self.needed(fill) {
            match self.requester.decide(action, &guarded(role, arn), fill)? {
                Verdict::Allowed => {}
                Verdict::Denied(denied) => {
                    self.note_denial(action, &guarded(role, arn), &denied.0, fill);
                    // Recorded from live AWS: if sts:SetSourceIdentity is denied, AWS's message
                    // names the operation's own action instead.
                    let told = match action {
                        SET_SOURCE_IDENTITY => self.action,
                        other => other,
                    };
                    return Err(self.denied_role(told, &account, arn));
                }
            }
        }
        Ok(())
    }

    /// Returns the actions that the request needs. Inherited tags and source identities need the
    /// same permissions as requested ones (IAM User Guide, "Passing session tags" and "Monitor and
    /// control actions taken with assumed roles").
    fn needed(&self, fill: &dyn Fn(&mut Keys<'r>)) -> impl Iterator<Item = &'static str> {
        let mut keys = Keys::default();
        fill(&mut keys);
        let (tags, source) = (keys.has_request_tags(), keys.has(SOURCE_IDENTITY));
        let actions = self.call.op.actions.iter().copied();
        actions.filter(move |action| match *action {
            TAG_SESSION => tags,
            SET_SOURCE_IDENTITY => source,
            _ => true,
        })
    }

    /// Returns a denial without details, because the caller is not a known principal.
    fn denied_token(&self) -> Failure {
        self.call.note_unseen();
        refuse_with(QueryException::AccessDenied, text::sts::DENIED_WEB_IDENTITY)
    }

    fn denied_role(&self, action: &str, account: &AccountId, arn: &str) -> Failure {
        let caller = &self.call.caller;
        if *account != caller.account {
            self.call.note_unseen();
        }
        let text = text::sts::denied_role(&caller.arn, action, arn);
        refuse_with(QueryException::AccessDenied, text)
    }
}

/// The condition key of the requested source identity.
const SOURCE_IDENTITY: &str = "sts:sourceidentity";
/// The condition key of the session name.
const SESSION_NAME: &str = "sts:rolesessionname";

/// Adds the transitive tags and source identity of the caller's session. A tag that the request
/// also sets is skipped here, and the operation refuses that request after authorization.
fn inherit<'r>(caller: &'r Caller, keys: &mut Keys<'r>) {
    for tag in caller.transitive_tags() {
        if !keys.has_request_tag(&tag.key) {
            keys.request_tag_texts([(tag.key.as_str(), tag.value.as_str())]);
        }
    }
    if !keys.has(SOURCE_IDENTITY) {
        keys.maybe(SOURCE_IDENTITY, caller.source_identity());
    }
}

/// Adds the condition keys from the claims of an OIDC token.
fn add_claim_keys<'r>(who: &'r WebIdentity, keys: &mut Keys<'r>) {
    if !keys.has(SESSION_NAME) {
        let name = who.session_name.as_ref();
        keys.maybe(SESSION_NAME, name.map(|name| name.as_str()));
    }
    let tags = who.tags.iter().flat_map(|tags| &tags.0);
    keys.request_tag_texts(tags.map(|tag| (tag.key.as_str(), tag.value.as_str())));
    if let Some(transitive) = &who.transitive {
        let transitive = transitive.0.iter().map(|key| key.as_str().into());
        keys.many("sts:transitivetagkeys", transitive.collect());
    }
    let source = who.source_identity.as_ref();
    keys.maybe(SOURCE_IDENTITY, source.map(|source| source.as_str()));
}

fn guarded<'t>(role: &'t Role, arn: &'t str) -> ResourceRef<'t> {
    let record = &role.record;
    ResourceRef::Guarded(arn, record.entity.account, &role.trust, &record.tags)
}

/// Parses a role ARN into its account and name. Returns `None` for any other text.
pub(super) fn named(arn: &str) -> Option<(AccountId, EntityName)> {
    let parsed: Arn = arn.parse().ok()?;
    let (kind, path) = parsed.resource().split_once('/')?;
    let (_, name) = path.rsplit_once('/').unwrap_or(("", path));
    let is_role = (parsed.service(), parsed.region(), kind) == ("iam", "", "role");
    let account = parsed.account().parse().ok()?;
    (is_role && !name.is_empty()).then(|| (account, EntityName::new(account, name)))
}

fn invalid_arn(arn: &str) -> Failure {
    refuse_with(QueryException::Validation, text::sts::invalid_arn(arn))
}

//! The policy, grants and properties of one resource, and the permissions of a subject on it.

use std::sync::{Arc, Mutex};

use strongroom_base::id::{AccountId, Region};
use strongroom_core::access::authorize::documents::PolicyDocument;
use strongroom_core::access::authorize::{Keys, Requester, secrets};
use strongroom_core::access::needs::Needs;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::threads::sharded::locked;
use strongroom_policy::{
    self as policy, Case, Context, Effect, GrantMatch, OpenConditions, PolicyType, ResourcePolicy,
    Values,
};
use strongroom_service_kms::actions::Actions;
use strongroom_service_ssm::hiding::{BY_PATH, TAG_PREFIXES, is_hidden, paths_above};
use strongroom_service_ssm::name::ParameterName;

use super::grants::Grants;
use super::key_policy::{Classes, KeyPolicy};
use super::level::{Known, Level, Period, one, open_conditions, owned};
use super::routes::{Routes, route_values};
use super::subject::Subject;
use crate::explain::Resource;

/// Returns the values of a condition key, if the question sets them.
pub(crate) type Stated<'s> = &'s (dyn Fn(&str) -> Option<Values<'static>> + Sync);

/// A resource with everything that decides on it, as far as the caller may read that.
pub(crate) struct Rules {
    pub resource: Resource,
    /// The principals that its policy and grants tell apart.
    pub classes: Classes,
    /// The reads that the caller lacks, whose results are treated as unknown.
    pub hidden: Vec<&'static str>,
    /// The alias and rules of the transit key whose earlier version it is.
    pub governor: Option<(String, Arc<Self>)>,
    pub owner: AccountId,
    pub region: Region,
    policy: Option<Arc<KeyPolicy>>,
    grants: Grants,
    needs: &'static Needs,
}

/// What all evaluations of one call share.
pub(super) struct Setting<'s> {
    /// The caller, whose context supplies the condition keys of a resource.
    pub requester: Requester<'s>,
    pub routes: Routes,
    pub period: Period,
    /// The document and the policy of the previous resource. Many keys have the same one.
    pub last_policy: Option<(String, Arc<KeyPolicy>)>,
    /// If present, it collects the conditions of each permission that depends on some.
    pub conditions: Option<Mutex<Vec<OpenConditions>>>,
}

impl Rules {
    pub(super) async fn read(
        call: &Call<'_>,
        setting: &mut Setting<'_>,
        resource: &Resource,
        hidden: Vec<&'static str>,
    ) -> Result<Self, Failure> {
        let region = match ParameterName::of_arn(resource.arn()) {
            Some(parameter) => parameter.region,
            None => resource.region(call).clone(),
        };
        let (mut policy, mut grants, mut owner) = (None, Grants::default(), call.caller.account);
        if let Some(document) = document_of(&setting.requester, resource)? {
            let analysed = match setting.last_policy.take() {
                Some((previous, policy)) if previous == document.text => policy,
                _ => Arc::new(KeyPolicy::of(&document.parse()?, region.partition())),
            };
            setting.last_policy = Some((document.text, Arc::clone(&analysed)));
            policy = Some(analysed);
        }
        if let Resource::Key(key, _) = resource {
            owner = key.name.account;
            if !hidden.contains(&"kms:ListGrants") {
                grants = Grants::read(call, key).await?;
            }
        }
        let classes = policy.as_ref().map(|policy| policy.classes.clone());
        let mut classes = classes.unwrap_or_default();
        classes.names.extend(grants.grantees().cloned());
        Ok(Self {
            resource: resource.clone(),
            classes,
            hidden,
            governor: None,
            owner,
            region,
            policy,
            grants,
            needs: call.core.catalog.needs(resource.service()),
        })
    }

    pub(crate) fn has_policy(&self) -> bool {
        self.policy.is_some()
    }

    /// Returns the actions of a key that any call of `subject` could use.
    pub(crate) fn in_reach(&self, subject: &Subject) -> Actions {
        let actions = match &self.resource {
            Resource::Key(..) if self.hidden.contains(&"kms:DescribeKey") => Actions::ALL,
            Resource::Key(key, _) => Actions::of_key(&key.record),
            _ => Actions::default(),
        };
        match subject.account == self.owner {
            true => actions,
            false => actions & (Actions::USE | Actions::GRANTS),
        }
    }

    /// Returns the level of each action on the resource itself, in the requests that have the
    /// `stated` values.
    pub(super) fn permissions(
        &self,
        setting: &Setting<'_>,
        subject: &Subject,
        actions: &[&str],
        stated: Stated<'_>,
    ) -> Result<Vec<Level>, Failure> {
        let resource = (self.resource.arn(), self.owner);
        subject.with_case(resource, ResourcePolicy::None, |case| {
            let levels = actions.iter().map(|&action| {
                let level = self.permission(setting, subject, &Case { action, ..case }, stated);
                level.and(subject.unread_policies())
            });
            levels.collect()
        })
    }

    fn permission(
        &self,
        setting: &Setting<'_>,
        subject: &Subject,
        case: &Case<'_>,
        stated: Stated<'_>,
    ) -> Level {
        let (action, period) = (case.action, setting.period);
        let fill = |keys: &mut Keys<'_>| self.resource.condition_keys(keys);
        let of_resource = setting
            .requester
            .context(action, &self.resource.resource_ref(), &fill);
        let values = |name: &str| match stated(name) {
            // That call is also authorized on the key in the other Region.
            None if name == "aws:requestedregion" && action != "kms:UpdatePrimaryRegion" => {
                Some(one(self.region.as_str()))
            }
            None if self.fixes(name) => of_resource.values(name).ok().map(owned),
            values => values,
        };
        let level_of = |case: &Case<'_>, unconstrained: &[GrantMatch]| {
            let level = Level::of(case, unconstrained, period, &values);
            if let (Level::Conditional(_), Some(noted)) = (&level, &setting.conditions) {
                locked(noted).push(open_conditions(case, period, &values));
            }
            level
        };

        // Only identity-based policies decide on the actions of Strongroom's own API.
        let policy = self
            .policy
            .as_ref()
            .filter(|_| !action.starts_with("strongroom:"));
        match (&self.resource, policy) {
            (Resource::Key(..), Some(policy)) => {
                let (grants, unconstrained) = self.grants.matches(subject, action, &self.region);
                let case = Case {
                    resource_policy: ResourcePolicy::Sole(&policy.compiled),
                    grants: &grants,
                    ..*case
                };
                let catalog = setting.requester.core.catalog;
                let by_route = |service: Option<&str>| {
                    let on_route = |name: &str| route_values(catalog, service, &self.region, name);
                    let values = |name: &str| values(name).or_else(|| on_route(name));
                    Level::of(&case, &unconstrained, period, &values)
                };
                let level = level_of(&case, &unconstrained);
                setting
                    .routes
                    .filter(catalog, subject, action, level, &by_route)
            }
            (Resource::Secret(secret), Some(policy)) => {
                let case = Case {
                    resource_policy: ResourcePolicy::Beside(&policy.compiled),
                    ..*case
                };
                let origins = secrets::policy_origins(&**secret);
                let levels = origins.map(|arn| not_denied_as(arn, policy, &case, period, &values));
                levels.fold(level_of(&case, &[]), Level::and)
            }
            _ if action == BY_PATH => by_any_path(case, period, &values),
            _ => level_of(case, &[]),
        }
    }

    /// Returns whether the resource decides a condition key, and the caller may know its value.
    fn fixes(&self, name: &str) -> bool {
        let mut fixed = self.needs.fixed_keys.iter();
        name == "aws:resourceaccount"
            || fixed.any(|(start, read)| name.starts_with(start) && !self.hidden.contains(read))
    }
}

/// Applies the Deny statements of a replica's policy that name its primary, `arn`.
fn not_denied_as(
    arn: &str,
    policy: &KeyPolicy,
    case: &Case<'_>,
    period: Period,
    known: Known<'_>,
) -> Level {
    let values = |name: &str| match name {
        "secretsmanager:secretid" => Some(one(arn)),
        _ => known(name),
    };
    let case = Case {
        resource: policy::Resource {
            arn: Some(arn),
            ..case.resource
        },
        boundary: None,
        ..*case
    };
    Level::unless(&case, period, &values, |case| {
        Ok(policy.compiled.first_match(Effect::Deny, case)?.is_some())
    })
}

/// Evaluates the reads of each path above the parameter of `case`.
fn by_any_path(case: &Case<'_>, period: Period, known: Known<'_>) -> Level {
    let levels = [false, true].map(|is_recursive| {
        let of_request = |name: &str| match name {
            "ssm:recursive" => Some(one(is_recursive.to_string())),
            _ => known(name),
        };
        let of_path = |name: &str| match TAG_PREFIXES.iter().any(|start| name.starts_with(start)) {
            true => Some(Values::Absent),
            false => of_request(name),
        };
        let paths = paths_above(case.resource.arn.unwrap_or_default(), is_recursive);
        let levels = paths.map(|path| {
            let resource = policy::Resource {
                arn: Some(path),
                ..case.resource
            };
            Level::of(&Case { resource, ..*case }, &[], period, &of_path)
        });
        let is_shown = Level::unless(case, period, &of_request, is_hidden);
        levels.fold(Level::Never, Level::or).and(is_shown)
    });
    levels.into_iter().fold(Level::Never, Level::or)
}

/// Returns the resource policy of `resource`. That of a secret need not be the stored one.
pub(crate) fn document_of(
    requester: &Requester<'_>,
    resource: &Resource,
) -> Result<Option<PolicyDocument>, Failure> {
    match resource {
        Resource::Secret(secret) => requester.secret_document(&**secret),
        _ => Ok(requester
            .documents(&resource.resource_ref(), PolicyType::Resource)?
            .pop()),
    }
}

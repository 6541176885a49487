//! Checks that a change of policy had the effect that its caller wanted.

use std::collections::BTreeSet;
use std::time::Duration;

use strongroom_aws::strongroom::{AssetType, HolderType, PermissionLevel};
use strongroom_base::Instant;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::threads::aside::aside;
use strongroom_service_ssm::hiding::BY_PATH;

use super::assets::{Asset, Scope};
use super::holder::Holder;
use super::iam::Iam;
use super::probe::Actor;
use super::rights::{Right, list_action};
use crate::access::evaluator::{Evaluator, Sight};
use crate::access::level::Level;
use crate::explain::Resource;
use crate::permissions::SIMULATE;

const PROBLEMS_MAX: usize = 20;
/// Clients wait a minute for a response.
const DURATION_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    Access,
    NoAccess,
}

impl Goal {
    /// Returns the verb for a decision that defeats this goal.
    fn defeat(self, level: &Level) -> Option<&'static str> {
        match (self, level) {
            (Self::Access, Level::Always) | (Self::NoAccess, Level::Never) => None,
            (Self::Access, Level::Never) => Some("cannot"),
            (Self::Access, Level::Conditional(_)) => Some("cannot always"),
            (Self::NoAccess, Level::Conditional(_)) => Some("may still"),
            (Self::NoAccess, Level::Always) => Some("can still"),
        }
    }
}

/// Resources, and the rights on them that a change is about.
pub(super) type Selection = (Scope, Vec<&'static Right>);

/// Returns what defeats `goal` for a holder or its members, and what could not be checked.
pub(super) async fn problems(
    iam: &Iam<'_>,
    members: &[Holder],
    selections: &[Selection],
    goal: Goal,
) -> Result<Vec<String>, Failure> {
    let mut check = Check::new(iam, iam.call, goal)?;
    check
        .problems
        .extend(selections.iter().filter_map(|(scope, _)| scope.gap()));
    let roles = match goal {
        Goal::Access => Vec::new(),
        Goal::NoAccess => Holder::all(iam.call, HolderType::Role).await?,
    };
    for member in members {
        let Some(actor) = check.actor(member, "A member")? else {
            continue;
        };
        let label = &actor.label;
        check.selections(&actor, label, selections).await?;
        for role in actor.assumable(&roles).await? {
            if let Some(role) = check.actor(role, &format!("{label} can assume a role that"))? {
                let label = format!("{label}, by assuming {},", role.label);
                check.selections(&role, &label, selections).await?;
            }
        }
    }
    Ok(Vec::from_iter(check.problems))
}

/// Returns what defeats `goal` for the creation of an access key by each of `users` for itself.
pub(super) async fn of_own_access_key(
    iam: &Iam<'_>,
    users: &[Holder],
    goal: Goal,
) -> Result<Vec<String>, Failure> {
    let mut check = Check::new(iam, &iam.home, goal)?;
    for user in users {
        aside().await;
        if let (Holder::User(record), Some(actor)) = (user, check.actor(user, "A member")?) {
            let (own, what) = (
                Resource::Own(user.arn(), record.tags.clone()),
                "create its own access key",
            );
            check
                .ask(&actor, &actor.label, "iam:CreateAccessKey", &own, what)
                .await?;
        }
    }
    Ok(Vec::from_iter(check.problems))
}

struct Check<'c> {
    iam: &'c Iam<'c>,
    evaluator: Evaluator<'c>,
    goal: Goal,
    start: Instant,
    problems: BTreeSet<String>,
}

impl<'c> Check<'c> {
    fn new(iam: &'c Iam<'c>, call: &'c Call<'c>, goal: Goal) -> Result<Self, Failure> {
        Ok(Self {
            iam,
            evaluator: Evaluator::new(call, Sight::All)?,
            goal,
            start: call.core.env.clock.monotonic(),
            problems: BTreeSet::new(),
        })
    }

    /// Returns a user or role to check, or records why it is left out under the name `who`.
    fn actor(&mut self, holder: &Holder, who: &str) -> Result<Option<Actor<'c>>, Failure> {
        if self.must_stop() {
            return Ok(None);
        }
        if !holder.is_visible(self.iam)? {
            self.problems
                .insert(format!("{who} was not checked: you lack {SIMULATE} on it."));
            return Ok(None);
        }
        Actor::with_id(self.evaluator.call, &holder.entity().id)
    }

    async fn selections(
        &mut self,
        actor: &Actor<'_>,
        label: &str,
        selections: &[Selection],
    ) -> Result<(), Failure> {
        let is_revocation = self.goal == Goal::NoAccess;
        for (scope, rights) in selections {
            if rights
                .iter()
                .any(|right| right.level == PermissionLevel::List)
            {
                self.ask(
                    actor,
                    label,
                    list_action(scope.kind),
                    &Resource::Nothing,
                    "list",
                )
                .await?;
                if is_revocation {
                    continue;
                }
            }
            let actions = self.actions(scope, rights)?;
            let future = match is_revocation {
                true => actor.future_parts(scope)?,
                false => Vec::new(),
            };
            for (index, asset) in scope.assets.iter().chain(&future).enumerate() {
                aside().await;
                if self.must_stop() {
                    return Ok(());
                }
                if self.asset(actor, label, asset, &actions).await? {
                    // The first stands for the whole prefix.
                    if index == 0 && scope.is_prefix() {
                        break;
                    }
                } else if is_revocation {
                    for session in actor.sessions(&mut self.evaluator, &asset.resource).await? {
                        let label = format!("{label} as {}", session.label);
                        self.asset(&session, &label, asset, &actions).await?;
                    }
                }
            }
        }
        Ok(())
    }

    fn actions(
        &self,
        scope: &Scope,
        rights: &[&'static Right],
    ) -> Result<Vec<&'static str>, Failure> {
        let mut actions = Vec::new();
        for right in rights {
            if self.goal == Goal::NoAccess {
                actions.extend(right.evidence());
                continue;
            }
            actions.extend(right.main);
            if right.level == PermissionLevel::Write {
                actions.extend(Right::find(right.kind, None)?.main);
            }
            if right.kind == AssetType::Parameter && scope.is_prefix() && !right.on_key.is_empty() {
                actions.push(BY_PATH);
            }
        }
        Ok(actions)
    }

    /// Records the first of `actions` that defeats the goal, and returns whether there is one.
    async fn asset(
        &mut self,
        actor: &Actor<'_>,
        label: &str,
        asset: &Asset,
        actions: &[&'static str],
    ) -> Result<bool, Failure> {
        for action in actions {
            let applies = asset.supports(action)
                && (self.goal == Goal::NoAccess || asset.is_meant_for(action));
            let what = format!("call {action} on {}", asset.name);
            if applies
                && self
                    .ask(actor, label, action, &asset.resource, &what)
                    .await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// As [`Self::asset`], for one action, which the problem calls `what`.
    async fn ask(
        &mut self,
        actor: &Actor<'_>,
        label: &str,
        action: &'static str,
        resource: &Resource,
        what: &str,
    ) -> Result<bool, Failure> {
        let level = self
            .evaluator
            .level(&actor.subject, resource, action)
            .await?;
        let answer = actor.explain(&mut self.evaluator, level, action, resource)?;
        let verb = self.goal.defeat(&answer.level);
        self.problems
            .extend(verb.map(|verb| format!("{label} {verb} {what}: {}.", answer.reason)));
        Ok(verb.is_some())
    }

    fn must_stop(&mut self) -> bool {
        let now = self.iam.call.core.env.clock.monotonic();
        let must_stop = now.since(self.start) > DURATION_MAX || self.problems.len() >= PROBLEMS_MAX;
        if must_stop {
            self.problems.insert(
                "Not everything was checked. `strongroom access` shows the rest.".to_owned(),
            );
        }
        must_stop
    }
}

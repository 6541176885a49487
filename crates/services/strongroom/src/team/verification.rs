//! Checks that a change of policy had the effect that its caller wanted.

use std::collections::BTreeSet;
use std::time::Duration;

use strongroom_aws::strongroom::{AssetType, HolderType, PermissionLevel};
use strongroom_base::Instant;
use strongroom_core::failure::Failure;
use strongroom_core::threads::aside::aside;
use strongroom_service_ssm::hiding::BY_PATH;

use super::assets::{Asset, Scope};
use super::holder::{Holder, SIMULATE};
use super::iam::Iam;
use super::probe::{Actor, Certainty, session_names};
use super::rights::{Right, list_action};
use crate::access::evaluator::{Evaluator, Sight};
use crate::explain::Resource;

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
    fn defeat(self, certainty: Certainty) -> Option<&'static str> {
        match (self, certainty) {
            (Self::Access, Certainty::Allowed) | (Self::NoAccess, Certainty::Denied) => None,
            (Self::Access, Certainty::Denied) => Some("cannot"),
            (Self::Access, Certainty::Conditional) => Some("cannot always"),
            (Self::NoAccess, Certainty::Conditional) => Some("may still"),
            (Self::NoAccess, Certainty::Allowed) => Some("can still"),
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
    let call = iam.call;
    let mut check = Check {
        evaluator: Evaluator::new(call, Sight::All)?,
        selections,
        goal,
        start: call.kms.env.clock.monotonic(),
        problems: BTreeSet::new(),
    };
    for (scope, _) in selections {
        check.problems.extend(scope.gap());
    }
    let roles = match goal {
        Goal::Access => Vec::new(),
        Goal::NoAccess => Holder::all(call, HolderType::Role).await?,
    };
    for member in members {
        if check.must_stop() {
            break;
        }
        if !member.is_visible(iam)? {
            check.problems.insert(format!(
                "A member was not checked: you lack {SIMULATE} on it."
            ));
        } else if let Some(actor) = Actor::of(call, member)? {
            check.actor(&actor, &actor.label).await?;
            for (role, session) in actor.assumable(&roles).await? {
                if role.is_visible(iam)? {
                    check
                        .actor(
                            &session,
                            &format!("{}, by assuming {},", actor.label, session.label),
                        )
                        .await?;
                } else {
                    check.problems.insert(format!(
                        "{} can assume a role that was not checked: you lack {SIMULATE} on it.",
                        actor.label
                    ));
                }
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
    let (mut evaluator, mut problems) = (Evaluator::new(&iam.home, Sight::All)?, Vec::new());
    for user in users {
        aside().await;
        if !user.is_visible(iam)? {
            problems.push(format!(
                "A member was not checked: you lack {SIMULATE} on it."
            ));
        } else if let (Holder::User(record), Some(actor)) = (user, Actor::of(&iam.home, user)?) {
            let own = Resource::Own(user.arn(), record.tags.clone());
            let answer = actor
                .ask(&mut evaluator, "iam:CreateAccessKey", &own)
                .await?;
            let verb = goal.defeat(answer.certainty);
            problems.extend(verb.map(|verb| {
                format!(
                    "{} {verb} create its own access key: {}.",
                    actor.label, answer.reason
                )
            }));
        }
    }
    problems.truncate(PROBLEMS_MAX);
    Ok(problems)
}

struct Check<'c> {
    evaluator: Evaluator<'c>,
    selections: &'c [Selection],
    goal: Goal,
    start: Instant,
    problems: BTreeSet<String>,
}

impl Check<'_> {
    async fn actor(&mut self, actor: &Actor<'_>, label: &str) -> Result<(), Failure> {
        for (scope, rights) in self.selections {
            let actions = self.actions(scope, rights)?;
            let mut future = Vec::new();
            if self.goal == Goal::NoAccess && scope.is_prefix() {
                future.extend(
                    actor
                        .patterns()?
                        .iter()
                        .filter_map(|pattern| scope.stand_in(pattern)),
                );
            }
            if rights
                .iter()
                .any(|right| right.level == PermissionLevel::List)
            {
                let answer = actor
                    .ask(
                        &mut self.evaluator,
                        list_action(scope.kind),
                        &Resource::Nothing,
                    )
                    .await?;
                if let Some(verb) = self.goal.defeat(answer.certainty) {
                    self.problems
                        .insert(format!("{label} {verb} list: {}.", answer.reason));
                }
                if self.goal == Goal::NoAccess {
                    continue;
                }
            }
            for (index, asset) in scope.assets.iter().chain(&future).enumerate() {
                aside().await;
                if self.must_stop() {
                    return Ok(());
                }
                if let Some(problem) = self.asset(actor, asset, &actions).await? {
                    self.problems.insert(format!("{label} {problem}."));
                    // The first stands for the whole prefix.
                    if index == 0 && scope.is_prefix() {
                        break;
                    }
                } else if self.goal == Goal::NoAccess {
                    let names = session_names(&mut self.evaluator, asset).await?;
                    for session in actor.sessions_among(&names)? {
                        let problem = self.asset(&session, asset, &actions).await?;
                        self.problems.extend(
                            problem
                                .map(|problem| format!("{label} as {} {problem}.", session.label)),
                        );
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

    async fn asset(
        &mut self,
        actor: &Actor<'_>,
        asset: &Asset,
        actions: &[&'static str],
    ) -> Result<Option<String>, Failure> {
        for action in actions {
            if self.goal == Goal::Access && !asset.is_meant_for(action) || !asset.supports(action) {
                continue;
            }
            let answer = actor
                .ask(&mut self.evaluator, action, &asset.resource)
                .await?;
            let Some(verb) = self.goal.defeat(answer.certainty) else {
                continue;
            };
            return Ok(Some(format!(
                "{verb} call {action} on {}: {}",
                asset.name, answer.reason
            )));
        }
        Ok(None)
    }

    fn must_stop(&mut self) -> bool {
        let is_late = self
            .evaluator
            .call
            .kms
            .env
            .clock
            .monotonic()
            .since(self.start)
            > DURATION_MAX;
        let must_stop = is_late || self.problems.len() >= PROBLEMS_MAX;
        if must_stop {
            self.problems.insert(
                "Not everything was checked. `strongroom access` shows the rest.".to_owned(),
            );
        }
        must_stop
    }
}

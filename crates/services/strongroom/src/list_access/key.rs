//! The part of ListAccess that holds for all requests on a key. It is the report's evaluation.

use std::sync::Arc;

use strongroom_aws::strongroom::{
    AccessLevel, ActionResult, ContextEntryList, OtherPrincipal, OtherPrincipalList,
};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_policy::Values;
use strongroom_service_kms::actions::Actions;

use crate::access::directory::{Directory, subject_with_id};
use crate::access::evaluator::{Evaluator, Sight};
use crate::access::level::{Level, one};
use crate::access::rules::Rules;
use crate::access::subjects;
use crate::explain::Resource;
use crate::permissions;
use crate::question::text_list;

pub(super) struct KeyAccess<'k> {
    evaluator: Evaluator<'k>,
    rules: Arc<Rules>,
}

impl<'k> KeyAccess<'k> {
    pub(super) async fn read(call: &'k Call<'k>, key: &Resource) -> Result<Self, Failure> {
        let mut evaluator = Evaluator::new(call, Sight::All)?;
        let rules = evaluator.rules(key).await?;
        Ok(Self { evaluator, rules })
    }

    /// Completes the results of the root, user or role with this ID.
    pub(super) async fn add_levels(
        &mut self,
        id: &str,
        context: Option<&ContextEntryList>,
        results: &mut [ActionResult],
    ) -> Result<(), Failure> {
        let Some(subject) = subject_with_id(self.evaluator.call, id)? else {
            return Ok(());
        };
        let stated = |key: &str| stated(context?, key);
        for result in results {
            let Some((_, action)) = Actions::named(result.action.as_str()).iter().next() else {
                continue;
            };
            let level = self
                .evaluator
                .permission(&subject, &self.rules, action, &stated)
                .await?;
            let (access, open) = match level {
                Level::Always => (AccessLevel::Always, Vec::new()),
                Level::Conditional(open) => (AccessLevel::Conditional, Vec::from_iter(open)),
                Level::Never => (AccessLevel::Never, Vec::new()),
            };
            (result.access, result.depends_on) = (Some(access), Some(text_list(open)));
        }
        Ok(())
    }

    /// Returns the rest of the report's access list, which reveals the key's policy and grants.
    pub(super) async fn others(&mut self) -> Result<OtherPrincipalList, Failure> {
        let (call, rules) = (self.evaluator.call, &self.rules);
        for action in ["kms:GetKeyPolicy", "kms:ListGrants"] {
            permissions::require(call, action, &rules.resource.thing(), rules.resource.arn())?;
        }
        let directory = Directory::read(call).await?;
        let list = subjects::list(&mut self.evaluator, &directory, rules).await?;
        let listed = list.iter().map(|(subject, _)| &subject.name).collect();
        let unlisted = subjects::unlisted(&mut self.evaluator, &directory, rules, listed).await?;
        let unlisted = unlisted
            .into_iter()
            .map(|(subject, operations)| OtherPrincipal {
                principal: subject.name.into(),
                kind: subject.kind.label().into(),
                actions: text_list(Vec::from_iter(operations)),
                depends_on: text_list(vec!["any conditions, and their own policies".to_owned()]),
            });
        let others = list
            .into_iter()
            .filter(|(subject, _)| !directory.members.contains_key(&subject.name))
            .map(|(_, access)| OtherPrincipal {
                principal: access.principal.into(),
                kind: access.kind.into(),
                actions: text_list(
                    (access.uses | access.administer)
                        .operations()
                        .map(str::to_owned)
                        .collect(),
                ),
                depends_on: text_list(Vec::from_iter(access.depends_on)),
            });
        Ok(OtherPrincipalList(others.chain(unlisted).collect()))
    }
}

fn stated(context: &ContextEntryList, key: &str) -> Option<Values<'static>> {
    let entries = context.0.iter().map(|entry| {
        let values = match entry.values.0.as_slice() {
            [value] => one(value.as_str()),
            values => Values::Many(
                values
                    .iter()
                    .map(|value| value.as_str().to_owned().into())
                    .collect(),
            ),
        };
        (entry.key.as_str(), values)
    });
    Some(Values::named(entries, key)).filter(|values| *values != Values::Absent)
}

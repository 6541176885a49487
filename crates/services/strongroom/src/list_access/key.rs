//! The part of ListAccess that holds for all requests on a key. It is the report's evaluation.

use std::sync::Arc;

use strongroom_aws::strongroom::{
    AccessLevel, ActionResult, ContextEntryList, OtherPrincipal, OtherPrincipalList,
};
use strongroom_core::access::authorize::{Requester, Thing};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::Key;
use strongroom_policy::Values;

use crate::access::actions::Actions;
use crate::access::directory::{Directory, Member};
use crate::access::evaluation::{Evaluation, PolicyCache, Rules};
use crate::access::level::{Level, one};
use crate::access::routes::Routes;
use crate::access::subjects;
use crate::permissions;
use crate::question::text_list;

pub(super) struct KeyAccess<'k> {
    call: &'k Call<'k>,
    requester: Requester<'k>,
    rules: Rules,
    routes: Routes,
}

impl<'k> KeyAccess<'k> {
    pub(super) async fn read(call: &'k Call<'k>, key: &Arc<Key>) -> Result<Self, Failure> {
        Ok(Self {
            call,
            requester: Requester::of_call(call)?,
            rules: Rules::read(call, &mut PolicyCache::default(), key, &[]).await?,
            routes: Routes::default(),
        })
    }

    /// Completes the results of the root, user or role with this ID.
    pub(super) async fn add_levels(
        &mut self,
        id: &str,
        context: Option<&ContextEntryList>,
        results: &mut [ActionResult],
    ) -> Result<(), Failure> {
        let Some(Member { subject, .. }) = Member::with_id(self.call, id)? else {
            return Ok(());
        };
        for result in results {
            let action = Actions::named(result.action.as_str());
            if action.is_empty() {
                continue;
            }
            let evaluate = |access: &Self| {
                access
                    .evaluation()
                    .level(&subject, action, &|key| stated(context?, key))
            };
            let mut level = evaluate(self)?;
            if self.routes.read_if_needed(self.call).await? {
                level = evaluate(self)?;
            }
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
        let key = &self.rules.key;
        for action in ["kms:GetKeyPolicy", "kms:ListGrants"] {
            permissions::require(self.call, action, &Thing::Key(key), &key.arn)?;
        }
        let directory = Directory::read(self.call).await?;
        let mut list = subjects::list(self.call, &directory, &self.evaluation()).await?;
        if self.routes.read_if_needed(self.call).await? {
            list = subjects::list(self.call, &directory, &self.evaluation()).await?;
        }
        let unlisted = subjects::unlisted(self.call, &directory, &self.evaluation(), &list).await?;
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

    fn evaluation(&self) -> Evaluation<'_> {
        Evaluation {
            requester: &self.requester,
            rules: &self.rules,
            routes: &self.routes,
        }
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

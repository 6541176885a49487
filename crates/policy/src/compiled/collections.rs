//! Tells a Deny of one member of a collection from a Deny that only lists the permitted actions.

use super::{CompiledPolicy, CompiledStatement, Question, Resources};
use crate::case::Case;
use crate::context::Undetermined;
use crate::document::{Effect, Listed};
use crate::resource::ResourcePattern;

impl CompiledPolicy {
    /// Returns whether a Deny covers `action`, whatever its other elements say.
    pub fn could_deny(&self, action: &str) -> bool {
        self.of(Effect::Deny)
            .any(|(_, statement)| statement.has_action(action))
    }

    /// Returns whether a Deny matches `member`. It ignores one that would match `collection` through
    /// the same Resource, if its NotAction did not exempt that request.
    pub fn denies_member(
        &self,
        member: &Case<'_>,
        collection: &Case<'_>,
    ) -> Result<bool, Undetermined> {
        let (member, collection) = (Question::of(member), Question::of(collection));
        for (_, statement) in self.of(Effect::Deny) {
            if statement.matches(&member)?.is_some() && !statement.exempts(&member, &collection) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl CompiledStatement {
    fn exempts<'q>(&'q self, member: &Question<'_>, collection: &Question<'q>) -> bool {
        let (Some(Listed::AllBut(_)), Resources::Listed(Listed::These(patterns))) =
            (&self.actions, &self.resources)
        else {
            return false;
        };
        let covers_both = |pattern: &ResourcePattern| {
            [&member.resource, &collection.resource].iter().all(|arn| {
                pattern
                    .fits(arn.as_ref(), collection.answers.context())
                    .unwrap_or(false)
            })
        };
        !self.has_action(collection.action)
            && patterns.iter().any(covers_both)
            && self.holds(&collection.answers).unwrap_or(false)
    }
}

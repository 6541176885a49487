//! Tells a Deny of one member of a collection from a Deny that only lists the permitted actions.

use super::{CompiledPolicy, CompiledStatement, Question, Resources};
use crate::case::Case;
use crate::context::Undetermined;
use crate::document::{Effect, Listed};
use crate::pattern::matches_ignoring_case;
use crate::resource::{Cut, ResourcePattern, cut};
use crate::template::Template;

impl CompiledPolicy {
    /// Returns whether a Deny covers `action`, whatever its other elements say.
    pub fn could_deny(&self, action: &str) -> bool {
        self.of(Effect::Deny)
            .any(|(_, statement)| statement.has_action(action))
    }

    /// Returns whether a Deny matches `member`. It ignores one whose NotAction exempts the request
    /// `collection`, if it covers that resource and all ARNs that begin with `prefix` alike.
    pub fn denies_member(
        &self,
        member: &Case<'_>,
        collection: &Case<'_>,
        prefix: &str,
    ) -> Result<bool, Undetermined> {
        let (member, collection) = (Question::of(member), Question::of(collection));
        for (_, statement) in self.of(Effect::Deny) {
            if statement.matches(&member)?.is_some()
                && !cut(prefix)
                    .is_some_and(|prefix| statement.exempts(&member, &collection, &prefix))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl CompiledStatement {
    fn exempts<'q>(
        &'q self,
        member: &Question<'_>,
        collection: &Question<'q>,
        prefix: &Cut<'_>,
    ) -> bool {
        let covers_all = match &self.resources {
            Resources::Listed(Listed::These(patterns)) => patterns.iter().any(|pattern| {
                [member.resource.as_ref(), Some(prefix)]
                    .into_iter()
                    .all(|arn| {
                        pattern
                            .fits(arn, collection.answers.context())
                            .unwrap_or(false)
                    })
            }),
            Resources::Listed(Listed::AllBut(patterns)) => !patterns
                .iter()
                .any(|pattern| may_fit_below(pattern, prefix)),
            Resources::Implied | Resources::Nothing => false,
        };
        covers_all
            && matches!(self.actions, Some(Listed::AllBut(_)))
            && !self.has_action(collection.action)
            && self.has_resource(collection).unwrap_or(false)
            && self.holds(&collection.answers).unwrap_or(false)
    }
}

/// Returns false only if `pattern` fits no ARN that begins with the given one.
fn may_fit_below(pattern: &ResourcePattern, [parts @ .., prefix]: &Cut<'_>) -> bool {
    let ResourcePattern::Arn { heads, last } = pattern else {
        return true;
    };
    let fixed = match last {
        Template::Plain(text) => text.split(['*', '?']).next().unwrap_or_default(),
        Template::Pieces(_) => "",
    };
    heads
        .iter()
        .zip(parts)
        .all(|(head, part)| matches_ignoring_case(head, part))
        && (fixed.starts_with(prefix) || prefix.starts_with(fixed))
}

//! Decides which members of a collection a Deny hides from a listing. A *collection* is the set of
//! ARNs that share a prefix ending in a slash, such as the parameters under a path.
//!
//! A Deny of particular members hides them. A Deny that only confines the caller to some actions,
//! and has the listing action in its NotAction, hides nothing (docs/design/parameters.md).

use super::{CompiledPolicy, CompiledStatement, PolicyRequest, Resources};
use crate::case::Case;
use crate::context::{Context, Undetermined};
use crate::document::{Effect, Listed};
use crate::pattern::matches_ignoring_case;
use crate::resource::{ArnParts, ResourcePattern, split_arn};
use crate::template::{Piece, Template};

/// How many members of a collection a statement can match.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Coverage {
    /// None of them.
    Nothing,
    /// It depends on the member.
    Part,
    /// Every one.
    Whole,
}

impl CompiledPolicy {
    /// Returns whether a Deny covers `action`, regardless of its principals, resources and
    /// conditions.
    pub fn could_deny(&self, action: &str) -> bool {
        self.of(Effect::Deny)
            .any(|(_, statement)| statement.has_action(action))
    }

    /// Returns the widest coverage of any statement that has `effect` and the action of `case`. The
    /// resource of `case` must be the collection's prefix. If the conditions of a statement are
    /// undetermined, its coverage is capped at the argument `undetermined`.
    pub fn coverage(&self, effect: Effect, case: &Case<'_>, undetermined: Coverage) -> Coverage {
        let prefix = case.resource.arn.unwrap_or_default();
        self.of(effect)
            .filter(|(_, statement)| statement.has_action(case.action))
            .map(|(_, statement)| statement.coverage_at_most(case, prefix, undetermined))
            .max()
            .unwrap_or(Coverage::Nothing)
    }

    /// Returns whether a Deny hides a member from a listing: it matches the request `member`, and
    /// does not exempt the request `listing`. Both requests must have the same resource, but
    /// `listing` has the action that lists collections. In `listing`, the condition keys that
    /// describe a single member, such as its tags, must be undetermined.
    pub fn denies_member(
        &self,
        member: &Case<'_>,
        listing: &Case<'_>,
    ) -> Result<bool, Undetermined> {
        let member = PolicyRequest::of(member);
        for (_, statement) in self.of(Effect::Deny) {
            if statement.matches(&member)?.is_some() && !self.spares(statement, listing)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the index and coverage of each Deny of one of `actions` for which
    /// [`Self::denies_member`] can hold. The resource of `listing` is the collection's prefix.
    pub fn member_denials(&self, actions: &[&str], listing: &Case<'_>) -> Vec<(usize, Coverage)> {
        let prefix = listing.resource.arn.unwrap_or_default();
        self.of(Effect::Deny)
            .filter(|(_, statement)| {
                actions.iter().any(|action| statement.has_action(action))
                    && self.spares(statement, listing) != Ok(true)
            })
            .map(|(index, statement)| (index, statement.coverage(listing, prefix)))
            .filter(|(_, coverage)| *coverage != Coverage::Nothing)
            .collect()
    }

    /// Returns whether `deny` exempts a listing. It does if its NotAction names the listing action
    /// and it singles out no member. It singles out no member if it covers all of the outermost
    /// collection, or all of the widest collection that this policy allows the caller to list.
    // INVARIANT: neither the requested collection nor another policy affects the result. Otherwise
    // a caller could list a denied subtree by requesting exactly that subtree, or by using a
    // session policy that allows only that subtree: the Deny would cover all of it, and so count as
    // exempting.
    fn spares(&self, deny: &CompiledStatement, listing: &Case<'_>) -> Result<bool, Undetermined> {
        if !matches!(deny.actions, Some(Listed::AllBut(_))) || deny.has_action(listing.action) {
            return Ok(false);
        }
        let arn = listing.resource.arn.unwrap_or_default();
        let prefixes = arn.match_indices('/').filter_map(|(at, _)| arn.get(..=at));
        let is_covered = |prefix: &str| deny.coverage(listing, prefix) == Coverage::Whole;
        if prefixes.clone().next().is_some_and(is_covered) {
            return Ok(true);
        }
        for prefix in prefixes {
            for path in [prefix, prefix.trim_end_matches('/')] {
                let question = PolicyRequest {
                    resource: split_arn(path),
                    ..PolicyRequest::of(listing)
                };
                if self.first_matching(Effect::Allow, &question)?.is_some() {
                    return Ok(is_covered(prefix));
                }
            }
        }
        Ok(false)
    }
}

impl CompiledStatement {
    /// Returns the statement's coverage of the collection `prefix`, ignoring its actions.
    fn coverage(&self, listing: &Case<'_>, prefix: &str) -> Coverage {
        self.coverage_at_most(listing, prefix, Coverage::Part)
    }

    fn coverage_at_most(
        &self,
        listing: &Case<'_>,
        prefix: &str,
        undetermined: Coverage,
    ) -> Coverage {
        let question = PolicyRequest::of(listing);
        let (Some(prefix), Some(_), Resources::Listed(listed)) =
            (split_arn(prefix), self.names(&question), &self.resources)
        else {
            return Coverage::Nothing;
        };
        let of_patterns = listed
            .values()
            .iter()
            .map(|pattern| coverage(pattern, &prefix, listing.context))
            .max()
            .unwrap_or(Coverage::Nothing);
        let of_resources = match (listed, of_patterns) {
            (Listed::AllBut(_), Coverage::Nothing) => Coverage::Whole,
            (Listed::AllBut(_), Coverage::Whole) => Coverage::Nothing,
            _ => of_patterns,
        };
        match self.holds(&question.context_cache) {
            Ok(true) => of_resources,
            Ok(false) => Coverage::Nothing,
            Err(Undetermined) => of_resources.min(undetermined),
        }
    }
}

/// Returns how much of the collection `prefix` the `pattern` matches. In doubt, that is
/// [`Coverage::Part`].
fn coverage(pattern: &ResourcePattern, prefix: &ArnParts<'_>, context: &dyn Context) -> Coverage {
    let (heads, last) = match pattern {
        ResourcePattern::Everything => return Coverage::Whole,
        ResourcePattern::Nothing => return Coverage::Nothing,
        ResourcePattern::Arn { heads, last } => (heads, last),
    };
    let [parts @ .., start] = prefix;
    let (is_open_ended, can_fit) = match last {
        Template::Plain(text) => (
            text.ends_with('*'),
            match text.split_once(['*', '?']) {
                Some((fixed, _)) => fixed.starts_with(start) || start.starts_with(fixed),
                None => text.starts_with(start) && text.len() > start.len(),
            },
        ),
        Template::Pieces(pieces) => (
            matches!(pieces.last(), Some(Piece::Text(text)) if text.ends_with('*')),
            true,
        ),
    };
    let mut pairs = heads.iter().zip(parts);
    if is_open_ended && pattern.fits(Some(prefix), context) == Ok(true) {
        Coverage::Whole
    } else if can_fit && pairs.all(|(head, part)| matches_ignoring_case(head, part)) {
        Coverage::Part
    } else {
        Coverage::Nothing
    }
}

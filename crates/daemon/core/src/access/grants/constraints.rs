//! Checks a request against the constraints of a grant, and checks that a new grant is at least as
//! strict as its *parent*, the grant that authorizes its creation. An encryption context with names
//! that differ only in case satisfies no context constraint.
//!
//! Source: KMS API, GrantConstraints; KMS Developer Guide, "Best practices for AWS KMS grants".

use std::collections::BTreeMap;

use strongroom_aws::kms::{CreateGrantRequest, EncryptionContextType};
use strongroom_policy as policy;

use crate::storage::records::{GrantOperation, GrantTerms};

/// The parts of a request that grant constraints test.
pub(super) struct Wanted<'r> {
    /// The requested operation.
    pub operation: GrantOperation,
    /// The encryption context. For `ReEncrypt`, it is that of the source or of the destination,
    /// whichever is being authorized.
    pub context: &'r [(&'r str, &'r str)],
    /// The resource on whose behalf a service calls.
    pub source_arn: Option<&'r str>,
    /// The grant that a CreateGrant request would create.
    pub child: Option<&'r CreateGrantRequest>,
}

impl Wanted<'_> {
    /// Returns whether a grant with these terms permits the request.
    pub(super) fn is_permitted_by(&self, terms: &GrantTerms) -> bool {
        let source = terms.source_arn.as_deref();
        if !terms.operations.contains(&self.operation)
            || source.is_some_and(|source| self.source_arn != Some(source))
        {
            return false;
        }
        match self.operation {
            // These operations have no encryption context.
            GrantOperation::DescribeKey
            | GrantOperation::GetPublicKey
            | GrantOperation::RetireGrant => true,
            GrantOperation::CreateGrant => self.child.is_some_and(|child| is_under(child, terms)),
            _ => self.has_context_of(terms),
        }
    }

    fn has_context_of(&self, terms: &GrantTerms) -> bool {
        let (equals, subset) = (&terms.context_equals, &terms.context_subset);
        if equals.is_none() && subset.is_none() {
            return true;
        }
        let Some(context) = folded(self.context.iter().copied()) else {
            return false;
        };
        let is_equal = |equals: &Texts| pairs(equals).is_some_and(|equals| equals == context);
        let is_included = |subset: &Texts| pairs(subset).is_some_and(|part| has(&context, &part));
        equals.as_ref().is_none_or(is_equal) && subset.as_ref().is_none_or(is_included)
    }
}

/// Returns whether `child` has only operations of `parent`, and constraints that are no weaker. It
/// must permit no request that the terms of `parent` would refuse.
fn is_under(child: &CreateGrantRequest, parent: &GrantTerms) -> bool {
    let operations = child.operations.0.iter().copied();
    let mut operations = operations.map(GrantOperation::from);
    if !operations.all(|operation| parent.operations.contains(&operation)) {
        return false;
    }
    let constraints = child.constraints.as_ref();
    let equals = constraints.and_then(|given| given.encryption_context_equals.as_ref());
    let subset = constraints.and_then(|given| given.encryption_context_subset.as_ref());
    let source = constraints.and_then(|given| given.source_arn.as_ref());
    let source = source.map(|source| source.as_str());
    let keeps_source = |wanted: &str| source == Some(wanted);
    let keeps_equals = |wanted: &Texts| is_some_with(wanted, equals, |own, wanted| own == wanted);
    let keeps_subset =
        |wanted: &Texts| is_some_with(wanted, equals, has) || is_some_with(wanted, subset, has);
    parent.source_arn.as_deref().is_none_or(keeps_source)
        && parent.context_equals.as_ref().is_none_or(keeps_equals)
        && parent.context_subset.as_ref().is_none_or(keeps_subset)
}

fn is_some_with(
    wanted: &Texts,
    own: Option<&EncryptionContextType>,
    compare: impl FnOnce(&Pairs<'_>, &Pairs<'_>) -> bool,
) -> bool {
    let own = own.and_then(wire_pairs);
    own.zip(pairs(wanted))
        .is_some_and(|(own, wanted)| compare(&own, &wanted))
}

type Texts = BTreeMap<String, String>;

/// An encryption context with case-insensitive names and case-sensitive values.
type Pairs<'p> = BTreeMap<String, &'p str>;

fn has(all: &Pairs<'_>, part: &Pairs<'_>) -> bool {
    part.iter().all(|(key, value)| all.get(key) == Some(value))
}

fn pairs(texts: &Texts) -> Option<Pairs<'_>> {
    folded(texts.iter().map(|(key, value)| (&**key, &**value)))
}

fn wire_pairs(context: &EncryptionContextType) -> Option<Pairs<'_>> {
    let texts = context.0.iter();
    folded(texts.map(|(key, value)| (key.as_str(), value.as_str())))
}

/// Returns `None` if two names differ only in case, because the context is then ambiguous.
fn folded<'p>(texts: impl Iterator<Item = (&'p str, &'p str)>) -> Option<Pairs<'p>> {
    let mut pairs = Pairs::new();
    for (key, value) in texts {
        if pairs.insert(policy::folded(key), value).is_some() {
            return None;
        }
    }
    Some(pairs)
}

#[cfg(test)]
mod tests;

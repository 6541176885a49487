//! Finds the grants that apply to a caller. A grant applies only to the principals that it names.
//! Neither a client's claims about itself nor its possession of a grant token can replace that.

use std::ops::ControlFlow;

use strongroom_aws::kms::GrantOperation as WireOperation;
use strongroom_policy::{GrantMatch, Word};

use super::constraints::Wanted;
use crate::access::authorize::{RequestContext, Requester};
use crate::failure::Failure;
use crate::identity::{Caller, Identity, root_arn};
use crate::storage::key::Key;
use crate::storage::records::{GrantId, GrantOperation, GrantParty, GrantRecord, GrantTerms};
use crate::unsealed::Core;

/// Returns the grants on `key` that apply to the caller and permit the request, the most specific
/// grantee first.
///
/// For each grantee, only the most permissive grant is returned, because the others cannot change
/// the decision. [`retiring`] handles RetireGrant.
// KMS Developer Guide, "Grants in AWS KMS": a grant token lets a caller use a grant that has not
// taken effect yet. Here grants take effect at once, so tokens matter only on a development server
// that is configured to delay grants.
pub(crate) fn matching(
    requester: &Requester<'_>,
    key: &Key,
    action: &str,
    context: &RequestContext<'_, '_>,
) -> Result<Vec<(GrantId, GrantMatch)>, Failure> {
    let operation = operation(action).filter(|one| *one != GrantOperation::RetireGrant);
    let Some(operation) = operation else {
        return Ok(Vec::new());
    };
    let via = requester.source.via.as_ref();
    let wanted = Wanted {
        operation,
        context: context.keys().context_pairs(),
        source_arn: via.and_then(|via| via.source_arn.as_deref()),
        child: context.keys().new_grant(),
    };
    let is_at_home = key.name.account == requester.caller.account;
    let mut matches = Vec::new();
    for (grantee, speaks) in names(&requester.caller) {
        let mut best = None;
        let look = |id: &GrantId, terms: &GrantTerms| {
            let is_seen = requester.shown.contains(id) || !is_too_new(requester.core, id);
            if !is_seen || !wanted.is_permitted_by(terms) {
                return ControlFlow::Continue(());
            }
            let issuer = terms.issuer;
            best = Some((*id, GrantMatch { speaks, issuer }));
            // A caller from another account gets more from a grant that its own account issued,
            // because that grant counts as access within one account. So the search continues until
            // it finds one.
            match is_at_home || issuer == requester.caller.account {
                true => ControlFlow::Break(()),
                false => ControlFlow::Continue(()),
            }
        };
        let records = &requester.core.records;
        records.for_each_grant_to(&key.name, &grantee, look)?;
        matches.extend(best);
    }
    Ok(matches)
}

/// Returns the match that lets the caller retire `grant`, independently of the key policy.
///
/// KMS API, RetireGrant, allows the retiring principal, the grantee if the grant includes
/// RetireGrant, and principals of the issuing account whose identity policies allow it. The most
/// specific match wins, because it needs the fewest further permissions.
pub(crate) fn retiring(requester: &Requester<'_>, grant: &GrantRecord) -> Option<GrantMatch> {
    let terms = &grant.terms;
    let may_retire = terms.operations.contains(&GrantOperation::RetireGrant);
    let grantee = may_retire.then_some(&terms.grantee);
    let parties = [terms.retiring.as_ref(), grantee];
    let names = names(&requester.caller).into_iter();
    let named = names.filter(|(name, _)| parties.contains(&Some(name)));
    let issuer = terms.issuer;
    let of_issuer = (issuer == requester.caller.account).then_some(Word::Account);
    let words = named.map(|(_, word)| word).chain(of_issuer);
    words.max().map(|speaks| GrantMatch { speaks, issuer })
}

/// Returns every name by which a grant can refer to the caller, the most specific first.
pub fn names(caller: &Caller) -> Vec<(GrantParty, Word)> {
    let account = caller.account;
    let root = || {
        let arn = root_arn(caller.partition(), &account);
        GrantParty::Principal(account, arn)
    };
    let by_id = |id: &str| GrantParty::Identity(account, id.to_owned());
    match &caller.identity {
        Identity::Root => vec![(root(), Word::Direct)],
        Identity::User(_) => vec![
            (by_id(&caller.user_id), Word::Direct),
            (root(), Word::Account),
        ],
        Identity::Role(role, _) => vec![
            (by_id(&caller.user_id), Word::Direct),
            (by_id(&role.record.entity.id), Word::Role),
            (root(), Word::Account),
        ],
        Identity::FederatedUser(_) => vec![
            (
                GrantParty::Principal(account, caller.arn.clone()),
                Word::Direct,
            ),
            (root(), Word::Account),
        ],
        Identity::Service => vec![(GrantParty::Service(caller.arn.clone()), Word::Direct)],
        // KMS API, CreateGrant: an identity provider cannot be a grantee.
        Identity::Web(_) | Identity::FormerRole(_) | Identity::Anonymous => Vec::new(),
    }
}

/// Returns whether a development server is delaying the grant, so that it applies only to requests
/// that contain its token.
fn is_too_new(core: &Core, grant: &GrantId) -> bool {
    let hooks = core.hooks();
    hooks.is_some_and(|hooks| hooks.is_unseen_grant(core.domain_time(), grant))
}

/// Returns the grant operation that permits `action`. Actions are case-insensitive.
pub fn operation(action: &str) -> Option<GrantOperation> {
    let (service, name) = action.split_once(':')?;
    if !service.eq_ignore_ascii_case("kms") {
        return None;
    }
    let mut all = WireOperation::ALL.iter();
    let found = all.find(|one| one.as_str().eq_ignore_ascii_case(name))?;
    Some(GrantOperation::from(*found))
}

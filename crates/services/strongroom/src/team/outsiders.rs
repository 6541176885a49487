//! The principals that a resource's policy or grants name, apart from the account's users and roles.

use std::collections::BTreeSet;

use strongroom_core::access::authorize::{Requester, Thing};
use strongroom_core::access::spelling::unknown_actions_in;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::GrantParty;
use strongroom_core::storage::scan;
use strongroom_policy::{Effect, IdentityKind, Listed, PolicyType, Principal};

use super::assets::Asset;
use super::trust::principal_name;
use crate::explain::Resource;
use crate::permissions::{may, may_read_policy};

/// Returns a note for each of them, and for each unknown action in that policy. Their own policies
/// cannot be read, so nothing is evaluated.
pub(super) async fn notes(call: &Call<'_>, asset: &Asset) -> Result<BTreeSet<String>, Failure> {
    let (own, name) = (call.caller.account, &asset.name);
    let mut notes = BTreeSet::new();
    for document in
        Requester::of_call(call)?.documents(&asset.resource.thing(), PolicyType::Resource)?
    {
        if !may_read_policy(call, &asset.resource)? {
            notes.insert(format!(
                "You may not read the policy of {name}, which can admit other accounts."
            ));
            continue;
        }
        let policy = document.parse()?;
        let unknown = unknown_actions_in(call.kms.catalog, &policy);
        notes.extend(
            unknown
                .iter()
                .map(|text| format!("In the policy of {name}: {text}")),
        );
        let allows = policy
            .statements()
            .iter()
            .filter(|statement| statement.effect == Effect::Allow);
        for principal in allows
            .flat_map(|statement| &statement.principals)
            .flat_map(Listed::values)
        {
            match principal {
                Principal::Account { account, .. }
                | Principal::Identity {
                    account,
                    kind: IdentityKind::User | IdentityKind::Role,
                    ..
                } if *account == own => {}
                other => {
                    notes.extend(principal_name(other).map(|other| {
                        format!("The policy of {name} also has an Allow for {other}.")
                    }))
                }
            }
        }
    }
    let Resource::Key(key, _) = &asset.resource else {
        return Ok(notes);
    };
    if !may(call, "kms:ListGrants", &Thing::Key(key))? {
        notes.insert(format!(
            "You may not list the grants of {name}, which can admit other accounts."
        ));
        return Ok(notes);
    }
    for grant in
        scan::all(|after, limit| call.kms.records.list_grants(&key.name, after, limit)).await?
    {
        let grantee = match grant.terms.grantee {
            GrantParty::Identity(account, _) if account != own => {
                format!("a principal of account {account}")
            }
            GrantParty::Identity(_, id) if id.contains(':') => format!("the role session {id}"),
            GrantParty::Identity(..) => continue,
            GrantParty::Principal(_, name) | GrantParty::Service(name) => name,
        };
        notes.insert(format!("{name} also has a grant for {grantee}."));
    }
    Ok(notes)
}

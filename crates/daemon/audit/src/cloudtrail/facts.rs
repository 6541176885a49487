//! What events say about the names of a search. It decides whether the search is complete.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use super::{Event, Filter};
use crate::name::Name;
use crate::record::IdentityKind;

/// The kinds of resources whose IDs the server generates.
const KINDS_WITH_RANDOM_IDS: [&str; 6] = [
    "backup",
    "certificate",
    "certificate-authority",
    "cluster",
    "key",
    "object",
];

/// Something that is known of a searched name. It is the resource's, unless stated otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum Fact {
    /// A call used the name, or a record links it to another.
    #[n(0)]
    Logged,
    /// Events identify a resource by the name itself, so it needs no link.
    #[n(1)]
    Identifier,
    /// It is an ARN or a random ID, which no resource of another kind or account shares.
    #[n(2)]
    Unique,
    /// The store has a resource with the name.
    #[n(3)]
    Current,
    /// The log has the creation of the alias.
    #[n(4)]
    Created,
    /// The alias was moved. That record does not name its previous key.
    #[n(5)]
    Moved,
    /// The alias belongs to another account than the event.
    #[n(6)]
    Foreign,
    /// Calls other than sign-ins have the principal's name, so it needs no link.
    #[n(7)]
    Caller,
    /// A call, a sign-in or a renaming has the principal's name.
    #[n(8)]
    Principal,
    /// The resource is a cluster or a key in one, or the principal is an HSM user.
    #[n(9)]
    Hsm,
}

impl Filter {
    /// Returns the facts that `event` reveals and this filter lacks. `labels` are those of its link.
    pub(super) fn facts_in(&self, event: &Event<'_>, labels: &[String]) -> BTreeSet<Fact> {
        let mut facts = self.resource_facts(event, labels);
        let spelling = self.session_spelling();
        let is_wanted = |name: Name<'_>| {
            self.principal
                .iter()
                .chain(&spelling)
                .any(|wanted| name.matches(wanted))
        };
        let is_caller = self.principal.is_some() && event.has_principal(&is_wanted);
        let is_renamed = event.record.operation == "UpdateUser"
            && labels.iter().any(|label| is_wanted(Name::of(label)));
        if is_caller || is_renamed {
            facts.insert(Fact::Principal);
        }
        if is_caller && event.record.identity.kind != IdentityKind::WebIdentityUser {
            facts.insert(Fact::Caller);
        }
        let mut hsm_users = event.record.hsm_users();
        if hsm_users.any(|user| is_wanted(Name::plain(user).in_any_case())) {
            facts.insert(Fact::Hsm);
        }
        &facts - &self.synonyms.facts
    }

    fn resource_facts(&self, event: &Event<'_>, labels: &[String]) -> BTreeSet<Fact> {
        let Some(wanted) = self.resource.as_deref() else {
            return BTreeSet::new();
        };
        let spelling = self.handle_spelling().or_else(|| self.label_spelling());
        let is_wanted = |name: Name<'_>| {
            self.resource
                .iter()
                .chain(&spelling)
                .any(|wanted| name.matches(wanted))
        };
        let has = |test: &dyn Fn(Name<'_>) -> bool| {
            event.addresses(&|name| test(name) && is_wanted(name))
        };
        let is_label = labels.iter().any(|label| is_wanted(Name::of(label)));
        if !is_label && !has(&|_| true) {
            return BTreeSet::new();
        }
        // A failed call can have any text in place of an ID.
        // Every event of an HSM key has its label, so that label needs no link.
        let needs_link = is_label && event.record.hsm_detail("label").is_none();
        let identifies = event.is_success() && !needs_link && has(&|name| name.kind != "alias");
        // Serial numbers have no hyphen. ACM and Private CA share them.
        let is_random = identifies
            && wanted.contains('-')
            && has(&|name| KINDS_WITH_RANDOM_IDS.contains(&name.kind));
        let operation = event.record.operation.as_str();
        let facts = [
            (Fact::Logged, true),
            (Fact::Identifier, identifies),
            (Fact::Hsm, event.has_hsm_resource(&is_wanted)),
            (Fact::Unique, is_random || Name::of_arn(wanted).is_some()),
            (Fact::Created, is_label && operation == "CreateAlias"),
            (Fact::Moved, is_label && operation == "UpdateAlias"),
            (
                Fact::Foreign,
                has(&|name| name.kind == "alias" && name.account != event.recipient.as_str()),
            ),
        ];
        facts
            .into_iter()
            .filter_map(|(fact, holds)| holds.then_some(fact))
            .collect()
    }
}

//! Which events a query asks for.

use strongroom_audit::cloudtrail::Event;
use strongroom_audit::log::Summary;
use strongroom_aws::cloudtrail::LookupAttributeKey as Key;
use strongroom_base::id::Region;

use super::Query;

/// A service that is in no Region, and where its events stand (CloudTrail User Guide, "Global service events").
pub(crate) const GLOBAL_SOURCE: &str = "iam.amazonaws.com";
pub(crate) const GLOBAL_REGION: &str = "us-east-1";

impl Query {
    /// Whether it asks for `event`.
    pub(super) fn asks_for(&self, event: &Event<'_>) -> bool {
        let period = self.start..=self.end;
        event.recipient == self.account
            // The event history contains only management events.
            && event.data.is_none()
            && match &self.filter {
                Some(filter) => filter.is_in_period(event, &period),
                None => period.contains(&event.time()),
            }
            && (stands_in(event, &self.region)
                || self.resolves_identity(event)
                || self.notes_regions()
                || self.lists_assumptions())
            && self
                .attribute
                .as_ref()
                .is_none_or(|(key, value)| has(event, *key, value))
            && self.filter.as_ref().is_none_or(|filter| filter.matches(event))
    }

    /// A summary for a principal also names the other Regions in which it has events.
    fn notes_regions(&self) -> bool {
        let filter = self.filter.as_ref();
        filter.is_some_and(|filter| filter.is_summary && filter.principal.is_some())
    }

    pub(super) fn lists_assumptions(&self) -> bool {
        let filter = self.filter.as_ref();
        filter.is_some_and(|filter| filter.lists_assumptions)
    }

    /// Users and sessions have the same names in all Regions.
    fn resolves_identity(&self, event: &Event<'_>) -> bool {
        self.filter
            .as_ref()
            .is_some_and(|filter| filter.is_resolving || filter.session_query.is_some())
            && matches!(event.source().as_str(), GLOBAL_SOURCE | "sts.amazonaws.com")
    }

    /// Returns false only if it asks for no event of the summarized records.
    pub(super) fn may_match(&self, summary: &Summary) -> bool {
        match &self.filter {
            Some(filter) => {
                filter.may_be_in_period(summary, &(self.start..=self.end))
                    && filter.may_match(summary)
            }
            None => summary.may_overlap(self.start, self.end),
        }
    }
}

fn stands_in(event: &Event<'_>, region: &Region) -> bool {
    region_of(event) == region.as_str()
}

/// Returns the Region whose history has `event`.
pub(super) fn region_of<'e>(event: &'e Event<'_>) -> &'e str {
    match event.source() == GLOBAL_SOURCE {
        true => GLOBAL_REGION,
        false => event.region().as_str(),
    }
}

fn has(event: &Event<'_>, key: Key, value: &str) -> bool {
    match key {
        Key::EventId => event.id == value,
        Key::EventName => event.name() == value,
        Key::ReadOnly => {
            (if event.is_read_only() {
                "true"
            } else {
                "false"
            }) == value
        }
        Key::Username => event.username() == Some(value),
        Key::EventSource => event.source() == value,
        Key::AccessKeyId => event.access_key_id() == Some(value),
        Key::ResourceType => {
            let mut named = event.named_resources().into_iter();
            named.any(|named| named.kind == Some(value))
        }
        Key::ResourceName => {
            let mut named = event.named_resources().into_iter();
            named.any(|named| named.name == value)
        }
    }
}

//! A key as one caller may see it. Filters and orders read keys only through this type.

use std::sync::Arc;

use strongroom_aws::kms::{KeyManagerType, KeyState};
use strongroom_base::id::KeyId;
use strongroom_core::access::authorize::key_reads::{KeyRead, KeyReads};
use strongroom_core::storage::records::{Millis, TagRecord};

use super::summary::Summary;

/// The last use of a key that has none.
pub(super) const NEVER: Millis = Millis(i64::MIN);

/// What a query must load. Each level includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Detail {
    Id,
    Aliases,
    Summary,
    LastUse,
}

/// A member of the key metadata that has a fixed set of values.
#[derive(Clone, Copy)]
pub(super) enum Attribute {
    State,
    Spec,
    Usage,
    Origin,
}

/// Each field and method gives `None` for a value that the caller may not read.
pub(super) struct Visible<'k> {
    pub id: &'k KeyId,
    pub aliases: Option<&'k [Arc<str>]>,
    details: Option<Details<'k>>,
}

pub(super) struct Details<'k> {
    pub summary: &'k Summary,
    pub reads: KeyReads,
    pub state: KeyState,
    pub last_use: Option<Millis>,
}

impl<'k> Visible<'k> {
    pub(super) fn new(
        id: &'k KeyId,
        aliases: Option<&'k [Arc<str>]>,
        details: Option<Details<'k>>,
    ) -> Self {
        Self {
            id,
            aliases,
            details,
        }
    }

    pub(super) fn attribute(&self, attribute: Attribute) -> Option<&'static str> {
        let details = self.with(KeyRead::Metadata)?;
        let traits = details.summary.facts.traits;
        Some(match attribute {
            Attribute::State => details.state.as_str(),
            Attribute::Spec => traits.spec.wire().as_str(),
            Attribute::Usage => traits.usage.wire().as_str(),
            Attribute::Origin => traits.origin.wire().as_str(),
        })
    }

    /// A key counts as the customer's unless its alias or its metadata shows otherwise.
    pub(super) fn manager(&self) -> KeyManagerType {
        let is_aws = match self.aliases {
            Some(aliases) => aliases.iter().any(|alias| alias.starts_with("alias/aws/")),
            None => self
                .with(KeyRead::Metadata)
                .is_some_and(|details| details.summary.is_aws_managed),
        };
        if is_aws {
            KeyManagerType::Aws
        } else {
            KeyManagerType::Customer
        }
    }

    pub(super) fn description(&self) -> Option<&'k str> {
        Some(&self.with(KeyRead::Metadata)?.summary.description)
    }

    pub(super) fn created(&self) -> Option<Millis> {
        Some(self.with(KeyRead::Metadata)?.summary.created)
    }

    pub(super) fn deletion(&self) -> Option<Millis> {
        self.with(KeyRead::Metadata)?.summary.deletion
    }

    pub(super) fn tags(&self) -> Option<&'k [TagRecord]> {
        Some(&self.with(KeyRead::Tags)?.summary.facts.tags)
    }

    pub(super) fn next_rotation(&self) -> Option<Option<Millis>> {
        Some(self.with(KeyRead::Rotation)?.summary.next_rotation)
    }

    /// The date of the first material is the creation date, so this needs both permissions.
    pub(super) fn material_date(&self) -> Option<Option<Millis>> {
        self.with(KeyRead::Metadata)?;
        Some(self.with(KeyRead::Materials)?.summary.material_date)
    }

    pub(super) fn last_use(&self) -> Option<Millis> {
        self.with(KeyRead::LastUse)?.last_use
    }

    /// Returns the last use, or else the creation date, which GetKeyLastUsage also shows.
    pub(super) fn idle_since(&self) -> Option<Millis> {
        let details = self.with(KeyRead::LastUse)?;
        Some(details.last_use?.max(details.summary.created))
    }

    fn with(&self, read: KeyRead) -> Option<&Details<'k>> {
        self.details
            .as_ref()
            .filter(|details| details.reads.allows(read))
    }
}

//! An object search, which fetches its results from the HSM one page at a time.

use std::collections::VecDeque;

use strongroom_base::Secret;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::Attributes;

use crate::error::Result;
use crate::slot::{Slot, profiles};
use crate::template::{self, Attribute};

/// An active object search.
pub(crate) struct Search {
    template: Secret<Vec<u8>>,
    found: VecDeque<u64>,
    last: u64,
    has_more: bool,
}

impl Search {
    /// Starts a search. Fetches the first page at once, so that C_FindObjectsInit reports any
    /// error.
    pub(crate) fn start(slot: &Slot, template: &[Attribute<'_>]) -> Result<Self> {
        // A template with an unknown attribute or a malformed value matches no object.
        let template = template::encode(template);
        let can_match = template.is_ok();
        let template = template.unwrap_or_else(|_| Vec::new().into());
        let wanted = Attributes::from_encoded(template.expose());
        let complete = match (profiles::find(wanted), slot.kms()) {
            (None, Some(token)) if can_match => Some(token.find(wanted)?),
            (profiles, _) => profiles,
        };
        let mut search = Self {
            template,
            last: 0,
            has_more: can_match && complete.is_none(),
            found: complete.unwrap_or_default().into(),
        };
        search.fetch_page(slot)?;
        Ok(search)
    }

    /// Returns the handle of the next matching object.
    pub(crate) fn next(&mut self, slot: &Slot) -> Result<Option<u64>> {
        if self.found.is_empty() {
            self.fetch_page(slot)?;
        }
        Ok(self.found.pop_front())
    }

    /// Returns how many more objects match, up to `count_max`, without consuming them.
    pub(crate) fn remaining(&mut self, slot: &Slot, count_max: usize) -> Result<usize> {
        while self.has_more && self.found.len() < count_max {
            self.fetch_page(slot)?;
        }
        Ok(self.found.len().min(count_max))
    }

    /// Discards the results that have not been returned yet, so that they are fetched again with
    /// the application's current login.
    pub(crate) fn refresh(&mut self) {
        // Profile objects and KMS keys do not come from an HSM, and leave `last` at 0.
        if let Some(next) = self.found.front().filter(|_| self.last != 0) {
            self.last = next.saturating_sub(1);
            self.has_more = true;
            self.found.clear();
        }
    }

    fn fetch_page(&mut self, slot: &Slot) -> Result<()> {
        if !self.has_more {
            return Ok(());
        }
        let page = slot.call(&api::FindObjects {
            template: Attributes::from_encoded(self.template.expose()),
            after: self.last,
        })?;
        for object in &page.objects.0 {
            slot.cache.insert(object);
            self.found.push_back(object.handle);
            self.last = object.handle;
        }
        self.has_more = page.has_more;
        Ok(())
    }
}

//! Simulates eventual consistency (KMS Developer Guide). For a while, a new grant authorizes only
//! callers who present its token, and a new alias is not found. Nothing else is delayed: a change
//! that removes a permission is in effect when its call returns.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_base::UnixMillis;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::GrantId;
use strongroom_core::storage::repository::AliasName;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::SeenAlias;

use super::duration;

/// The maximum number of delayed changes. Further changes are visible at once.
const DELAYED_MAX: usize = 10_000;

/// The configured delays, such as `5s`. They are measured in domain time, so advancing the clock
/// ends them.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Written {
    /// The delay of new grants.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grants: Option<String>,
    /// The delay of new and updated aliases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aliases: Option<String>,
}

/// A grant or alias whose change is delayed.
#[derive(PartialEq, Eq, Hash)]
enum New {
    Grant(GrantId),
    Alias(AliasName),
}

/// The state that callers see during the delay.
struct Unseen {
    until: UnixMillis,
    /// The key that the alias named before the change, or `None` for a new alias.
    before: Option<KeyName>,
}

/// The delays, and the changes that are not yet visible.
pub(super) struct Consistency {
    grants: Duration,
    aliases: Duration,
    delayed: Mutex<HashMap<New, Unseen>>,
}

impl Consistency {
    pub(super) fn new(written: &Written) -> Result<Self, String> {
        let of = |text: &Option<String>| text.as_deref().map_or(Ok(Duration::ZERO), duration);
        Ok(Self {
            grants: of(&written.grants)?,
            aliases: of(&written.aliases)?,
            delayed: Mutex::default(),
        })
    }

    fn note(&self, now: UnixMillis, new: New, before: Option<KeyName>) {
        let late = match new {
            New::Grant(_) => self.grants,
            New::Alias(_) => self.aliases,
        };
        let mut delayed = locked(&self.delayed);
        if delayed.len() >= DELAYED_MAX {
            delayed.retain(|_, unseen| unseen.until > now);
        }
        if !late.is_zero() && delayed.len() < DELAYED_MAX {
            let until = now.plus(late);
            delayed.insert(new, Unseen { until, before });
        }
    }
}

impl Consistency {
    /// Records a grant that is about to be created.
    pub(super) fn note_grant(&self, now: UnixMillis, id: &GrantId) {
        self.note(now, New::Grant(*id), None);
    }

    /// Records an alias that is about to be created, or moved away from the key `before`.
    pub(super) fn note_alias(&self, now: UnixMillis, name: &AliasName, before: Option<&KeyName>) {
        self.note(now, New::Alias(name.clone()), before.cloned());
    }

    /// Returns whether a grant is still too new to authorize calls.
    pub(super) fn is_unseen_grant(&self, now: UnixMillis, id: &GrantId) -> bool {
        let delayed = locked(&self.delayed);
        let unseen = delayed.get(&New::Grant(*id));
        unseen.is_some_and(|unseen| unseen.until > now)
    }

    /// Returns the target of an alias as callers currently see it.
    pub(super) fn alias_as_seen(&self, now: UnixMillis, name: &AliasName) -> SeenAlias {
        let delayed = locked(&self.delayed);
        let unseen = delayed.get(&New::Alias(name.clone()));
        match unseen.filter(|unseen| unseen.until > now) {
            None => SeenAlias::Itself,
            Some(Unseen { before, .. }) => match before {
                Some(before) => SeenAlias::Key(before.clone()),
                None => SeenAlias::Nothing,
            },
        }
    }
}

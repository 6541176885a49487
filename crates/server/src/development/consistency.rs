//! Eventual consistency (KMS Developer Guide): for a while a new grant lets nobody in who does not show its token, and a new
//! alias is not found. Nothing else is late: what takes a right away is in force when it answers.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_base::UnixMillis;
use strongroom_core::kms::SeenAlias;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::GrantId;
use strongroom_core::storage::repository::AliasName;
use strongroom_core::threads::sharded::locked;

use super::duration;

/// What is new and not seen yet; whatever comes on top is seen at once.
const NEWS_MAX: usize = 10_000;

/// How long what is new is not seen, such as `5s`. Domain time counts: travel ends the wait.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Written {
    /// Of grants.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grants: Option<String>,
    /// Of aliases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aliases: Option<String>,
}

/// What is new.
#[derive(PartialEq, Eq, Hash)]
enum New {
    Grant(GrantId),
    Alias(AliasName),
}

/// What is seen of it meanwhile.
struct Unseen {
    until: UnixMillis,
    /// The key that an alias had before.
    before: Option<KeyName>,
}

/// How long what is new is not seen, and what is new.
pub(super) struct Consistency {
    grants: Duration,
    aliases: Duration,
    news: Mutex<HashMap<New, Unseen>>,
}

impl Consistency {
    pub(super) fn new(written: &Written) -> Result<Self, String> {
        let of = |text: &Option<String>| text.as_deref().map_or(Ok(Duration::ZERO), duration);
        Ok(Self {
            grants: of(&written.grants)?,
            aliases: of(&written.aliases)?,
            news: Mutex::default(),
        })
    }

    fn note(&self, now: UnixMillis, new: New, before: Option<KeyName>) {
        let late = match new {
            New::Grant(_) => self.grants,
            New::Alias(_) => self.aliases,
        };
        let mut news = locked(&self.news);
        if news.len() >= NEWS_MAX {
            news.retain(|_, unseen| unseen.until > now);
        }
        if !late.is_zero() && news.len() < NEWS_MAX {
            let until = now.plus(late);
            news.insert(new, Unseen { until, before });
        }
    }
}

impl Consistency {
    /// Notes a grant that is about to be made.
    pub(super) fn note_grant(&self, now: UnixMillis, id: &GrantId) {
        self.note(now, New::Grant(*id), None);
    }

    /// Notes an alias that is about to name another key than `before`.
    pub(super) fn note_alias(&self, now: UnixMillis, name: &AliasName, before: Option<&KeyName>) {
        self.note(now, New::Alias(name.clone()), before.cloned());
    }

    /// Whether a grant is too new to let anybody in.
    pub(super) fn is_unseen_grant(&self, now: UnixMillis, id: &GrantId) -> bool {
        let news = locked(&self.news);
        let unseen = news.get(&New::Grant(*id));
        unseen.is_some_and(|unseen| unseen.until > now)
    }

    /// What an alias names as far as it is seen.
    pub(super) fn alias_as_seen(&self, now: UnixMillis, name: &AliasName) -> SeenAlias {
        let news = locked(&self.news);
        let unseen = news.get(&New::Alias(name.clone()));
        match unseen.filter(|unseen| unseen.until > now) {
            None => SeenAlias::Itself,
            Some(Unseen { before, .. }) => match before {
                Some(before) => SeenAlias::Key(before.clone()),
                None => SeenAlias::Nothing,
            },
        }
    }
}

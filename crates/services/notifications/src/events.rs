//! Security events: from an audit record, through the store, to a webhook.

pub(crate) mod delivery;
mod flood;
pub(crate) mod kinds;
pub(crate) mod watcher;
mod wording;

//! Security events: from an audit record, through the store, to a webhook.

mod administrators;
pub(crate) mod delivery;
mod exposure;
mod flood;
pub(crate) mod kinds;
mod subject;
pub(crate) mod watcher;
mod wording;

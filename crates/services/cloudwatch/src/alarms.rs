//! Metric alarms. The leader evaluates them each minute. A state change, its history, its audit
//! record and its notifications are one commit, so none of them can exist without the others.

pub(super) mod changes;
pub(super) mod definition;
pub(super) mod delivery;
pub(super) mod descriptions;
pub(super) mod evaluation;
pub(super) mod failed_topics;
mod formats;
pub(super) mod history;
mod journal;
mod messages;
mod repetition;

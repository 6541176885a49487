//! Metric alarms. The leader evaluates them each minute. A state change, its history, its audit
//! record and its notifications are one commit, so none of them can exist without the others.

pub(super) mod changes;
mod definition;
pub(super) mod delivery;
pub(super) mod descriptions;
mod draft;
pub(super) mod evaluation;
pub(super) mod history;
mod messages;

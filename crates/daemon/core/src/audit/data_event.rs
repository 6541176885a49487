//! An S3 data event that a trail has selected for logging, and whose call has not ended yet.

use strongroom_audit::Record;

use super::log::Durability;

/// A selected event that waits for the outcome of its call.
pub struct DataEvent {
    /// The record, without its final time and outcome.
    pub record: Box<Record>,
    /// How durable the record must be before the response is sent.
    pub durability: Durability,
}

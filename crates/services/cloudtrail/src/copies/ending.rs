//! A node signs off in its log when it stops serving, and signs on before it serves again. Only a
//! copy that ends signed off is known to have all of the node's calls.

use std::collections::VecDeque;
use std::io;
use std::path::Path;

use minicbor::{Decode, Encode};
use strongroom_audit::{Header, Record};
use strongroom_core::audit::log::{Durability, content};
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::storage::records::Millis;
use strongroom_core::unsealed::Core;

pub(super) const SIGN_ON: &str = "StartServing";
pub(super) const SIGN_OFF: &str = "StopServing";
/// How many records are searched for a sign-off, which records from the outbox can follow.
const RECORDS_MAX: usize = 1024;

/// How a copy ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Ending {
    #[n(0)]
    pub is_signed_off: bool,
    /// The time of the last record, or the start of a last segment without records.
    #[n(1)]
    pub time: Option<Millis>,
}

impl Ending {
    /// Reads the intact part of a copy's last segment. It blocks.
    pub fn read(segment: &Path) -> io::Result<Self> {
        let (mut header, mut payloads) = (None, VecDeque::new());
        for frame in content::frames(segment)?.map_while(Result::ok) {
            if frame.is_record() {
                payloads.push_front(frame.payload);
                payloads.truncate(RECORDS_MAX);
            } else if frame.offset == 0 {
                header = Header::from_bytes(&frame.payload);
            }
        }
        let mut newest_first = payloads
            .iter()
            .map_while(|payload| Record::decode(payload).ok())
            .peekable();
        let time = newest_first.peek().map(|record| Millis::from(record.time));
        // Only the server's own records lack a request ID.
        let mark = newest_first.find(|record| {
            record.request_id.is_empty() && matches!(record.operation.as_str(), SIGN_ON | SIGN_OFF)
        });
        Ok(Self {
            is_signed_off: mark.is_some_and(|record| record.operation == SIGN_OFF),
            time: time.or(header.map(|header| Millis(header.time))),
        })
    }
}

/// Writes [`SIGN_ON`] or [`SIGN_OFF`] to this node's log.
pub(super) async fn mark(core: &Core, operation: &str) {
    if let Ok(record) = of_server(&core.env, operation)
        && let Ok(payload) = encoded(&record)
        && core.audit.append(payload, Durability::Synced).await.is_ok()
    {
        return;
    }
    tracing::warn!(operation, "cannot write to the audit log; check its disk");
}

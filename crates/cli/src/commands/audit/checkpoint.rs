//! `strongroom audit checkpoint`: the last signed checkpoint of the log, as a line to be kept elsewhere.

use std::io::Write;
use std::path::PathBuf;

use serde_json::json;
use strongroom_audit::{Checkpoint, LogReader};

use super::listing::{Listing, OtherNodes};
use super::segments;
use crate::operator::Server;
use crate::output::Standard;
use crate::{BoxError, json};

pub(super) fn run(server: &Server, as_json: bool) -> Result<(), BoxError> {
    let _source = super::evicted::attach(server)?;
    let last = Listing::read(&server.data()?, OtherNodes::None, |listing| {
        last_in(&listing.own)
    })?;
    if as_json {
        return Ok(json::print(
            &json!({ "checkpoint": last.to_string(), "records": last.sequence, "time": super::verify::time(last.time) }),
        )?);
    }
    Ok(writeln!(Standard, "{last}")?)
}

fn last_in(listed: &[(u64, PathBuf)]) -> Result<Checkpoint, BoxError> {
    for (_, path) in listed.iter().rev() {
        // Whatever is wrong with the log is for `verify` to say.
        let frames = LogReader::new(segments::open(path)?).map_while(Result::ok);
        let checkpoints = frames.filter_map(|frame| Checkpoint::from_bytes(&frame.payload).ok());
        if let Some(last) = checkpoints.last() {
            return Ok(last);
        }
    }
    Err("the audit log has no signed checkpoint yet".into())
}

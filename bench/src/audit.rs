//! Writes a large audit log without a server.

use std::fs::{self, File};
use std::io::BufReader;
use std::path::Path;
use std::time::SystemTime;

use strongroom_audit::log::{Interner, SEGMENT_BYTES_MAX};
use strongroom_audit::{Chain, Header, LogReader};
use strongroom_base::UnixMillis;
use strongroom_base::id::uuid_of_hash;
use strongroom_core::audit::log::segments;

use crate::micro::encrypt_record;
use crate::{Outcome, fault};

/// Appends full segments with `count` Encrypts to the log of a stopped server.
pub fn fill(folder: &Path, count: u64) -> Outcome<()> {
    let (mut number, mut chain) = end_of(folder)?;
    let mut record = encrypt_record()?;
    let mut written = 0;
    while written < count {
        number += 1;
        let now = SystemTime::UNIX_EPOCH
            .elapsed()
            .map_err(fault("the clock"))?;
        record.time = UnixMillis(i64::try_from(now.as_millis()).map_err(fault("the clock"))?);
        let mut bytes = chain.header(number, record.time.0);
        let mut interner = Interner::new(&chain);
        while written < count && bytes.len() as u64 + 4096 < SEGMENT_BYTES_MAX {
            record.event_id = uuid_of_hash(u128::from(chain.sequence()).to_le_bytes());
            let payload = record.encode().map_err(fault("a record"))?;
            let appended = interner.append(&mut chain, &payload, &mut bytes);
            appended.map_err(|_| "a record is invalid")?;
            written += 1;
        }
        let path = folder.join(format!("{number:012}.log"));
        fs::write(&path, bytes).map_err(fault(path.display()))?;
    }
    Ok(())
}

/// Returns the number of the last segment, and the chain at its end.
fn end_of(folder: &Path) -> Outcome<(u64, Chain)> {
    let last = segments(folder).map_err(fault(folder.display()))?.pop();
    let (number, path) = last.ok_or("the log has no segment")?;
    let file = File::open(&path).map_err(fault(path.display()))?;
    let frames: Result<Vec<_>, _> = LogReader::new(BufReader::new(file)).collect();
    let frames = frames.map_err(fault(path.display()))?;
    let header = frames
        .first()
        .and_then(|it| Header::from_bytes(&it.payload));
    let link = frames.last().and_then(|frame| frame.link);
    let (header, link) = header.zip(link).ok_or("the last segment has no header")?;
    let records = frames.iter().filter(|frame| frame.is_record()).count() as u64;
    let chain = Chain::resume(header.writer, header.sequence + records, link);
    Ok((number, chain))
}

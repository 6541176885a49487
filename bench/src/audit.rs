//! Writes a large audit log without a server.

use std::fs;
use std::path::Path;
use std::time::SystemTime;

use strongroom_audit::log::{Interner, SEGMENT_BYTES_MAX};
use strongroom_audit::record::Resource;
use strongroom_audit::{Chain, Checkpoint, Header, Record, Value};
use strongroom_base::UnixMillis;
use strongroom_base::id::uuid_of_hash;
use strongroom_core::audit::log::{content, segments};

use crate::micro::encrypt_record;
use crate::{Outcome, fault};

const DAY_MILLIS: u64 = 24 * 60 * 60 * 1000;
/// The keys that are in use during one week.
const KEYS_PER_WEEK: u64 = 100;
/// One of this many calls uses the key that lasts for the whole period.
const LASTING_KEY_INTERVAL: u64 = 1000;

/// Appends `count` Encrypts to the log of a stopped server.
///
/// With `days`, they are spread evenly over that many past days. At such a rate, each has its own
/// checkpoint, whose signature here is only noise. Key `N` of week `W` has the ID
/// `WWWWWWWW-0000-4000-8000-NNNNNNNNNNNN`, and the key of [`encrypt_record`] is used throughout.
pub fn fill(folder: &Path, count: u64, days: Option<u64>) -> Outcome<()> {
    let (mut number, mut chain) = end_of(folder)?;
    let (template, now) = (encrypt_record()?, now()?);
    let period = days.unwrap_or(0) * DAY_MILLIS;
    let elapsed_at = |index: u64| period / count.max(1) * index;
    let time_at = |index| (now - period + elapsed_at(index)).cast_signed();
    let mut written = 0;
    while written < count {
        number += 1;
        let mut bytes = chain.header(number, time_at(written));
        let (mut interner, day) = (Interner::new(&chain), elapsed_at(written) / DAY_MILLIS);
        while written < count
            && bytes.len() as u64 + 4096 < SEGMENT_BYTES_MAX
            && elapsed_at(written) / DAY_MILLIS == day
        {
            let mut record = template.clone();
            let noise = chain.link();
            let ids = noise.as_chunks().0.iter().copied().map(uuid_of_hash);
            [record.event_id, record.request_id] =
                Vec::from_iter(ids).try_into().unwrap_or_default();
            record.time = UnixMillis(time_at(written));
            if days.is_some() && written % LASTING_KEY_INTERVAL != 0 {
                use_key(&mut record, day / 7, written % KEYS_PER_WEEK);
            }
            let payload = record.encode().map_err(fault("a record"))?;
            let appended = interner.append(&mut chain, &payload, &mut bytes);
            appended.map_err(|_| "a record is invalid")?;
            if days.is_some() {
                bytes.extend(chain.checkpoint(&checkpoint(&chain, record.time, noise)));
            }
            written += 1;
        }
        let path = folder.join(format!("{number:012}.log"));
        fs::write(&path, bytes).map_err(fault(path.display()))?;
    }
    Ok(())
}

fn now() -> Outcome<u64> {
    let elapsed = SystemTime::UNIX_EPOCH
        .elapsed()
        .map_err(fault("the clock"))?;
    u64::try_from(elapsed.as_millis()).map_err(fault("the clock"))
}

fn use_key(record: &mut Record, week: u64, number: u64) {
    let id = format!("{week:08}-0000-4000-8000-{number:012}");
    let arn = format!("arn:aws:kms:{}:{}:key/{id}", record.region, record.account);
    record.parameters = Some(Value::texts([("keyId", arn.as_str())]));
    record.resources = vec![Resource {
        arn,
        material_id: None,
    }];
}

fn checkpoint(chain: &Chain, time: UnixMillis, noise: [u8; 32]) -> Checkpoint {
    let link = chain.link();
    let mut signature = [0; 64];
    // Mixed, because the log has both values, which a compressor would find.
    let mixed = (link.iter().zip(noise)).flat_map(|(a, b)| [a.rotate_left(3), b ^ a]);
    signature
        .iter_mut()
        .zip(mixed)
        .for_each(|(byte, value)| *byte = value);
    Checkpoint {
        writer: chain.writer(),
        boot: [1; 16],
        time: time.0.cast_unsigned(),
        sequence: chain.sequence(),
        link,
        key: [2; 16],
        signature,
    }
}

/// Returns the number of the last segment, and the chain at its end.
fn end_of(folder: &Path) -> Outcome<(u64, Chain)> {
    let last = segments(folder).map_err(fault(folder.display()))?.pop();
    let (number, path) = last.ok_or("the log has no segment")?;
    let frames: Result<Vec<_>, _> = content::frames(&path)
        .map_err(fault(path.display()))?
        .collect();
    let frames = frames.map_err(fault(path.display()))?;
    let header = frames
        .first()
        .and_then(|it| Header::from_bytes(&it.payload));
    let link = frames.last().map(|frame| frame.link);
    let (header, link) = header.zip(link).ok_or("the last segment has no header")?;
    let records = frames.iter().filter(|frame| frame.is_record()).count() as u64;
    let chain = Chain::resume(header.writer, header.sequence + records, link);
    Ok((number, chain))
}

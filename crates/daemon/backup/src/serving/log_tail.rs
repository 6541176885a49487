//! Recovers the uses of keys, credentials and secrets that a crash has kept out of a standby's report.
//! Its audit log has each of them, because a record is written before its answer.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use strongroom_audit::{Outcome, Record};
use strongroom_aws::kms::KeyLastUsageTrackingOperation;
use strongroom_core::audit::log::{content, segments};
use strongroom_core::storage::key::KeyName;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::credentials::credential_of;
use strongroom_core::usage::last_use::Use;
use strongroom_core::usage::secret_reads::{SecretReads, day_of};

/// Covers the time between the collection of a report and its file.
const OVERLAP: Duration = Duration::from_secs(60);

/// Notes the uses in the segments that were written since about the time of the file `report`. Blocks.
pub(super) fn note_uses(core: &Core, report: &Path) -> io::Result<()> {
    let reported = match fs::metadata(report) {
        // It has never served.
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        metadata => metadata?.modified()?,
    };
    for (_, path) in segments(core.audit.folder())?.into_iter().rev() {
        let lead = reported.duration_since(path.metadata()?.modified()?);
        if lead.is_ok_and(|lead| lead > OVERLAP) {
            break;
        }
        // A crash can leave a torn frame at the end.
        for frame in content::frames(&path)?.map_while(Result::ok) {
            if frame.is_record()
                && let Ok(record) = Record::decode(&frame.payload)
            {
                note(core, &record);
            }
        }
    }
    Ok(())
}

fn note(core: &Core, record: &Record) {
    if let Some(id) = credential_of(record) {
        let uses = &core.signers.uses;
        uses.note_call(&id.to_owned(), &record.service, &record.region, record.time);
    }
    if record.outcome != Outcome::Success {
        return;
    }
    if record.operation == "GetSecretValue" {
        let reads = core.extensions.get::<SecretReads>();
        for secret in &record.resources {
            let version = version_read(core, record, &secret.arn).unwrap_or_default();
            reads.note(secret.arn.clone(), &version, day_of(record.time));
        }
    }
    if KeyLastUsageTrackingOperation::named(&record.operation).is_none() {
        return;
    }
    let used = Use {
        operation: &record.operation,
        time: record.time.into(),
        event_id: &record.event_id,
        request_id: &record.request_id,
    };
    let resources = record.resources.iter();
    let keys = Vec::from_iter(resources.filter_map(|resource| key_name(&resource.arn)));
    core.last_uses.note(&record.account, used, &keys);
}

/// A label may have moved since the call, so this can be a later version.
fn version_read(core: &Core, record: &Record, arn: &str) -> Option<String> {
    let parameter = |name| record.parameters.as_ref()?.get(name)?.as_text();
    let secret = core.catalog.secret_with_arn(&core.records, arn).ok()??;
    let label = parameter("versionStage");
    let id = parameter("versionId").or_else(|| secret.version_id(label));
    id.map(str::to_owned)
}

fn key_name(arn: &str) -> Option<KeyName> {
    let parts = Vec::from_iter(arn.splitn(6, ':'));
    let ["arn", _, "kms", region, account, resource] = parts.as_slice() else {
        return None;
    };
    Some(KeyName {
        account: account.parse().ok()?,
        region: region.parse().ok()?,
        id: resource.strip_prefix("key/")?.parse().ok()?,
    })
}

//! Brings a deleted parameter back from a backup. Its values stay encrypted under their KMS keys.

use minicbor::{Decode, Encode};
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_core::unsealed::Core;

use crate::index::NameIndex;
use crate::queries::{self, LOCK};
use crate::records::{ParameterRecord, Version};

/// So much of a history fits in one commit of a cluster, beside the largest row of a parameter.
const HISTORY_BYTES_PER_COMMIT: usize = 768 * 1024;

/// A parameter as a backup has it.
#[derive(Clone, Encode, Decode)]
pub struct SavedParameter {
    /// Its metadata and latest version.
    #[n(0)]
    pub record: ParameterRecord,
    #[n(1)]
    earlier: Vec<Version>,
}

impl SavedParameter {
    /// Reads the history of a parameter from the records of a backup.
    pub fn read(backup: &Repository, record: ParameterRecord) -> Result<Self, Failure> {
        let mut earlier = queries::versions(backup, &record, record.numbers())?;
        earlier.pop();
        Ok(Self { record, earlier })
    }

    /// Returns the encrypted versions, each with the ARN of its key.
    pub fn encrypted_versions(&self) -> impl Iterator<Item = (&Version, &str)> {
        let all = self.earlier.iter().chain([&self.record.latest]);
        all.filter_map(|version| Some((version, version.key_arn()?)))
    }

    /// Commits the parameter with `audit`. Returns a note for the operator.
    pub async fn recover(&self, core: &Core, audit: Changes) -> Result<String, Unchanged> {
        let (name, records) = (&self.record.name, &core.records);
        let _guard = core.locks.write(LOCK, name).await;
        if queries::parameter(records, name)?.is_some() {
            let reason = "a parameter of this name exists, and GetParameterHistory shows its \
                          versions; to replace it, save the values that you need, delete it, and \
                          try again";
            return Err(Unchanged::Refused(reason.to_owned()));
        }
        if !NameIndex::has_room(core, &name.place()).await? {
            let reason =
                "its Region is full; delete another parameter, or raise the quota `parameters`";
            return Err(Unchanged::Refused(reason.to_owned()));
        }
        // The parameter appears with the last commit, so no reader sees a part of its history.
        let (record, mut rest) = (self.with_own_pages(), self.earlier.as_slice());
        while encoded_size(rest)? > HISTORY_BYTES_PER_COMMIT {
            let (changes, later) = queries::prepare(records, &record, rest)?;
            records.commit_scheduled(name.account, changes).await?;
            rest = later;
        }
        let changes = queries::create(audit, &record, rest)?;
        records.commit_scheduled(name.account, changes).await?;
        Ok(format!(
            "The parameter is back with the backup's versions ({}), labels and tags.",
            self.earlier.len() + 1
        ))
    }

    /// Derives the ID from the latest version. A second attempt thus replaces the pages of an
    /// interrupted one, but the state of another backup never meets them.
    fn with_own_pages(&self) -> ParameterRecord {
        let mut record = self.record.clone();
        let mark = record.marks.last().copied().unwrap_or_default();
        for (byte, new) in record.id.iter_mut().zip(mark.to_be_bytes()) {
            *byte = new;
        }
        record
    }
}

fn encoded_size(versions: &[Version]) -> Result<usize, Failure> {
    let encoded = minicbor::to_vec(versions).map_err(|_| Cause::Encoding("a parameter"))?;
    Ok(encoded.len())
}

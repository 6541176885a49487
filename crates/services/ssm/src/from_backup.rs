//! Brings a deleted parameter back from a backup. Its values stay encrypted under their KMS keys.

use minicbor::{Decode, Encode};
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::failure::Failure;
use strongroom_core::kms::Kms;
use strongroom_core::storage::repository::{Changes, Repository};

use crate::index::NameIndex;
use crate::queries::{self, LOCK};
use crate::records::{ParameterRecord, Version};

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
    pub async fn recover(&self, kms: &Kms, audit: Changes) -> Result<String, Unchanged> {
        let (name, records) = (&self.record.name, &kms.records);
        let _guard = kms.locks.write(LOCK, name).await;
        if queries::parameter(records, name)?.is_some() {
            let reason = "a parameter of this name exists, and GetParameterHistory shows its \
                          versions; to replace it, save the values that you need, delete it, and \
                          try again";
            return Err(Unchanged::Refused(reason.to_owned()));
        }
        if !NameIndex::has_room(kms, &name.place()).await? {
            let reason =
                "its Region is full; delete another parameter, or raise the quota `parameters`";
            return Err(Unchanged::Refused(reason.to_owned()));
        }
        let changes = queries::create(audit, &self.record, &self.earlier)?;
        records.commit_scheduled(name.account, changes).await?;
        Ok(format!(
            "The parameter is back with the backup's versions ({}), labels and tags.",
            self.earlier.len() + 1
        ))
    }
}

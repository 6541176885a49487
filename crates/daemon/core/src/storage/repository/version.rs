//! The store's version, which determines the formats that may be written (docs/design/versions.md).
//! The store records it in [`Marker`]s.

use strongroom_store::{Marker, StoreVersion};

use super::{Changes, Repository};
use crate::failure::Failure;

impl Repository {
    /// Returns the version whose formats and messages may be used.
    pub fn version(&self) -> Result<StoreVersion, Failure> {
        Ok(self.store.version()?)
    }

    /// Refuses `feature` until the store has `version`. `refuse` turns the message into the error of
    /// the calling service.
    pub fn require_version(
        &self,
        version: StoreVersion,
        feature: &str,
        refuse: fn(String) -> Failure,
    ) -> Result<(), Failure> {
        if self.version()? < version {
            return Err(refuse(format!(
                "{feature} needs a finalized upgrade. Ask the operator to run `strongroom upgrade \
                 finalize`."
            )));
        }
        Ok(())
    }

    /// Returns whether the store has `marker`.
    pub fn has_marker(&self, marker: Marker) -> Result<bool, Failure> {
        Ok(self.store.has_marker(marker)?)
    }

    /// Gives the store the newest version if it is empty.
    pub async fn initialize_version(&self) -> Result<(), Failure> {
        if let Some(commit) = self.store.initial_commit()? {
            self.store.commit_with_reserve(commit, &Vec::new).await?;
        }
        Ok(())
    }

    /// Returns the changes after which the store has `marker`.
    pub fn setting_marker(&self, marker: Marker) -> Result<Changes, Failure> {
        let mut changes = Changes::default();
        if !self.has_marker(marker)? {
            changes.transaction = changes.transaction.set_marker(marker);
        }
        Ok(changes)
    }
}

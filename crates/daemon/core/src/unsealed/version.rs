//! Raises the stored version (docs/design/versions.md).

use strongroom_audit::{Record, Value};
use strongroom_store::{Marker, StoreVersion};

use super::Core;
use crate::audit::server_events::{encoded, of_server};
use crate::failure::Failure;

impl Core {
    /// Commits the record that marks the store as having `version`, with its audit record. Older
    /// programs then refuse the store.
    pub async fn raise_version(&self, version: StoreVersion) -> Result<(), Failure> {
        let (from, to) = (self.records.version()?.to_string(), version.to_string());
        let event = Record {
            details: Some(Value::texts([
                ("fromVersion", from.as_str()),
                ("toVersion", to.as_str()),
            ])),
            ..of_server(&self.env, "FinalizeUpgrade")?
        };
        let changes = self.records.setting_marker(Marker::Finalized(version))?;
        let changes = changes.put_outbox(&event.event_id, &encoded(&event)?);
        self.records.commit(changes).await
    }
}

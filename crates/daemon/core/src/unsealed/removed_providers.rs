//! Ends the sessions of the identity providers whose `[[oidc]]` tables were removed.
//!
//! Each node compares its configuration with its own former configuration. When the last node has
//! restarted without a provider's table, all sessions of that provider are thus ended. A node that
//! does not have a newly added table yet ends no sessions.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use strongroom_store::{Name, Table};

use super::Core;
use crate::failure::Failure;
use crate::identity::ended_sessions::{self, End, Source};
use crate::identity::oidc::host_of;
use crate::restriction::Activity;
use crate::storage::records::ConfiguredProvidersRecord;
use crate::storage::repository::Changes;

/// The name of the job in logs and health conditions.
pub const JOB: &str = "the sessions of removed identity providers";

/// Whether the store has this node's present list of configured providers. Only a restart changes
/// that list.
#[derive(Default)]
struct IsRecorded(AtomicBool);

/// Stores the list of this node's configured providers, and ends the sessions of the providers that
/// are no longer in it.
pub async fn end_sessions(core: &Core) -> Result<(), Failure> {
    let is_recorded = core.extensions.get::<IsRecorded>();
    if is_recorded.0.load(Ordering::Relaxed)
        || !core.may(Activity::Serve)
        || !core.may(Activity::Change)
        || !ended_sessions::is_possible(&core.records)?
    {
        return Ok(());
    }
    // The list is kept in `OidcKeySets`, a table that the journal treats as bookkeeping. Before a
    // takeover, a server compares its store with the journal to find changes that must be
    // preserved. A commit that writes only this list is thus not such a change.
    let node = core.nodes().map_or("", |nodes| nodes.name());
    let name = Name::new(
        Table::OidcKeySets,
        &[b"configured".as_slice(), node.as_bytes()],
    );
    let (expect, before) = core
        .records
        .read_replaceable::<ConfiguredProvidersRecord>(&name)?;
    let before = before.map(|record| record.issuers).unwrap_or_default();
    let configured = core.settings.identity_providers.load_full();
    let issuers = BTreeSet::from_iter(configured.summaries().map(|provider| provider.issuer));
    if issuers != before {
        let mut ends = Vec::new();
        for issuer in before.difference(&issuers) {
            // A stored provider takes precedence over an `[[oidc]]` table, so its sessions remain
            // valid when the table is removed.
            if !matches!(core.records.added_provider(issuer), Ok(Some(_))) {
                ends.push(End::all(Source::Provider(host_of(issuer))));
            }
        }
        let mut changes =
            Changes::default().put(name, expect, &ConfiguredProvidersRecord { issuers });
        if !ends.is_empty() {
            ends.push(End::all(Source::UnnamedProvider));
            changes = ended_sessions::stage(core, changes.using_reserve(), &ends)?;
        }
        match core.records.commit_from_any_node(changes).await {
            // Another commit has ended sessions meanwhile. The next round tries again.
            Err(Failure::Conflict) => return Ok(()),
            result => result?,
        }
    }
    is_recorded.0.store(true, Ordering::Relaxed);
    Ok(())
}

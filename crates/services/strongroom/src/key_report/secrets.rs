//! The entry of a secret: who can call GetSecretValue on it and decrypt one of its versions.

use std::sync::Arc;

use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::records::secrets::SecretRecord;
use strongroom_core::storage::secrets::Secret;
use strongroom_core::threads::aside::aside;
use strongroom_store::Table;

use super::listing::{self, After};
use super::model::{ResourceEntry, Section};
use super::page::Page;
use super::readers::Readers;
use crate::explain::Resource;

/// Fills `page` with secrets, and returns the position of the remaining ones.
pub(super) async fn add(
    call: &Call<'_>,
    page: &mut Page<'_>,
    after: Option<&After>,
) -> Result<Option<After>, Failure> {
    if !page.may_list(call, "Secrets", "secretsmanager:ListSecrets", "*")? {
        return Ok(None);
    }
    let items = listing::read(
        call,
        page,
        Table::Secrets,
        after,
        |secret: &SecretRecord| secret.name.clone(),
    )
    .await?;
    let mut readers = Readers::new(call).await?;
    page.start_timer();
    let mut rest = None;
    for item in items {
        aside().await;
        page.note_damage("secrets", item.skipped);
        if let Some(stored) = item.record {
            match skip_damage(read(&mut readers, stored).await)? {
                Some(entry) => page.add_resource(Section::Secrets, &entry),
                None => page.note_damage("secrets", 1),
            }
        }
        rest = item.next;
        if page.is_full() {
            break;
        }
    }
    Ok(rest)
}

async fn read(
    readers: &mut Readers<'_>,
    stored: Stored<SecretRecord>,
) -> Result<ResourceEntry, Failure> {
    let name = stored.record.name.clone();
    let secret = Resource::Secret(Arc::new(Secret::load(stored)?));
    let (entry, _) = readers
        .entry(name, &secret, &["secretsmanager:GetSecretValue"])
        .await?;
    Ok(entry)
}

//! Connects a store to its PKCS#11 token, and destroys the material of deleted KMS keys there.

use strongroom_core::failure::Failure;
use strongroom_core::restriction::Activity;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;

use super::{commit, fail, set_state};
use crate::key_stores::health::record_destruction;
use crate::key_stores::token::Token;
use crate::queries::KeyStore;
use crate::records::{ConnectionState, TokenSettings};

pub(super) async fn connect_token(
    core: &Core,
    store: &KeyStore,
    settings: &TokenSettings,
) -> Result<(), Failure> {
    let checked = async { Token::of(core, store, settings)?.check().await };
    match checked.await {
        Ok(()) => set_state(core, store, ConnectionState::Connected).await,
        Err(error) => fail(core, store, error.connection_error()).await,
    }
}

/// Destroys the material of deleted KMS keys in the token. If that fails, `Token` logs the cause,
/// and the monitor's next round tries again.
pub(super) async fn destroy_token_keys(
    core: &Core,
    store: &KeyStore,
    settings: &TokenSettings,
) -> Result<(), Failure> {
    let Ok(token) = Token::of(core, store, settings) else {
        return Ok(());
    };
    let mut refused = None;
    for discarded in core.records.discarded_hsm_keys(&store.name)? {
        // Check again for each key, because a promoted standby may have superseded this server
        // during the round.
        if !core.may(Activity::Destroy) {
            return Ok(());
        }
        let Some(name) = discarded.record.token_key else {
            continue;
        };
        match token.destroy_key(name).await {
            Ok(true) => {}
            Ok(false) => {
                let (store, key) = (&store.name.id, &discarded.record.key);
                tracing::warn!(store, %key, "the material of a deleted key is not in this token");
            }
            // A key that the token refuses to destroy must not hold up the others.
            Err(_) if token.check().await.is_ok() => {
                refused = Some(discarded.record.key.to_string());
                continue;
            }
            Err(_) => return Ok(()),
        }
        let changes = Changes::default().delete_discarded_hsm_key(&store.name, &discarded);
        commit(core, changes).await?;
    }
    record_destruction(store, refused);
    Ok(())
}

//! The periodic work for a store that is connected to its cluster.

use std::sync::Mutex;

use strongroom_aws::kms::ConnectionErrorCodeType as Code;
use strongroom_core::failure::Failure;
use strongroom_core::restriction::Activity;
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_service_cloudhsm::crypto_user::UserError;

use super::{commit, fail, lasting_error};
use crate::key_stores::cluster::Cluster;
use crate::key_stores::health::{record_check, record_destruction};
use crate::queries::KeyStore;
use crate::records::ClusterSettings;

/// The failed logins of `kmsuser` in the last two rounds, the older first.
#[derive(Default)]
struct FailedLogins(Mutex<[u8; 2]>);

pub(super) async fn watch_cluster(
    core: &Core,
    store: &KeyStore,
    settings: &ClusterSettings,
) -> Result<(), Failure> {
    let cluster = Cluster::of(core, store, settings);
    match cluster.check_login().await.map_err(lasting_error) {
        Ok(()) => record_check(store, None),
        Err(Some(code)) => return fail(core, store, code).await,
        Err(None) => {
            record_check(store, Some(Code::NetworkErrors));
            return Ok(());
        }
    }
    if let Ok(count) = cluster.failed_logins().await {
        report_failed_logins(store, count);
    }
    if !core.may(Activity::Destroy) {
        return Ok(());
    }
    destroy_discarded_keys(core, store, &cluster).await
}

/// Warns when the number of failed logins of `kmsuser` has changed to a nonzero `count`. It waits
/// until two rounds in a row have seen that number, because the HSM also counts a login that is
/// still in progress as failed.
fn report_failed_logins(store: &KeyStore, count: u8) {
    let history = store.clients.get::<FailedLogins>();
    let mut history = locked(&history.0);
    let [older, last] = *history;
    *history = [last, count];
    if count > 0 && count == last && count != older {
        tracing::warn!(
            store = store.name.id,
            count,
            "kmsuser has failed logins; after four, KMS cannot log in again"
        );
    }
}

async fn destroy_discarded_keys(
    core: &Core,
    store: &KeyStore,
    cluster: &Cluster<'_>,
) -> Result<(), Failure> {
    let mut refused = None;
    for discarded in core.records.discarded_hsm_keys(&store.name)? {
        // Check again for each key, because a promoted standby may have superseded this server
        // during the round.
        if !core.may(Activity::Destroy) {
            return Ok(());
        }
        let (id, key) = (&store.name.id, &discarded.record.key);
        let is_settled = match cluster.destroy_key(discarded.record.handle).await {
            Ok(()) => true,
            Err(UserError::Refused(ErrorCode::ObjectHandleInvalid)) => {
                tracing::warn!(store = id, %key, "the material of a deleted key is not in this cluster");
                true
            }
            Err(error @ UserError::Refused(code)) => {
                let is_final = code == ErrorCode::ActionProhibited;
                tracing::warn!(store = id, %key, %error, will_retry = !is_final, "cannot destroy the material of a deleted key");
                is_final
            }
            // The next round tries again.
            Err(_) => return Ok(()),
        };
        if is_settled {
            let changes = Changes::default().delete_discarded_hsm_key(&store.name, &discarded);
            commit(core, changes).await?;
        } else {
            refused = Some(key.to_string());
        }
    }
    record_destruction(store, refused);
    Ok(())
}

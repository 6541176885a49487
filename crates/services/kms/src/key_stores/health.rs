//! The health conditions of custom key stores. A store stays connected while its backend is down,
//! so its state does not show an outage. Each node therefore probes the XKS proxies and PKCS#11
//! tokens, and the leader checks the HSM clusters in `monitor`.

use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use strongroom_aws::kms::ConnectionErrorCodeType as Code;
use strongroom_base::command::Command;
use strongroom_base::id::uuid;
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::KeyStoreName;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_health::{Board, Condition, Finding};

use super::proxy;
use super::token::Token;
use crate::queries::{KeyStore, KeyStoreQueries};
use crate::records::{Backend, ConnectionState, KeyStoreRecord};

/// A backend is reported once it has failed this many checks in a row.
const FAILURES_REPORTED: u8 = 3;
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// XKS specification, GetHealthStatus: the `kmsOperation` of a periodic check.
const PERIODIC_CHECK: &str = "KmsHealthCheck";

/// The number of checks that one version of a store has failed in a row, and the last error.
#[derive(Default)]
struct FailedChecks(Mutex<Option<(u8, Code)>>);

/// Returns the conditions of all stores.
pub(crate) fn findings(core: &Core) -> Result<Vec<Finding>, Failure> {
    let mut findings = Vec::new();
    for record in core.records.all_key_stores()? {
        let finding = inspect(core, &record)?;
        findings.extend(finding.map(|finding| finding.in_account(record.account)));
        // These findings concern the destruction of material, which only the leader performs.
        if core.lead().is_some()
            && let Some(store) = core.records.key_store(&record.full_name())?
        {
            findings.extend(store.clients.get::<Board>().findings());
        }
    }
    Ok(findings)
}

/// Probes each connected store in a task of its own, so that a slow store delays nothing else.
pub(crate) fn start_probes(core: &Arc<Core>) -> Result<(), Failure> {
    for record in core.records.all_key_stores()? {
        if record.state == ConnectionState::Connected {
            strongroom_workers::spawn(probe(Arc::downgrade(core), record.full_name()));
        }
    }
    Ok(())
}

/// Records the outcome of a check of the backend.
pub(super) fn record_check(store: &KeyStore, error: Option<Code>) {
    let checks = store.clients.get::<FailedChecks>();
    let mut checks = locked(&checks.0);
    let failures = checks.map_or(0, |(failures, _)| failures);
    *checks = error.map(|code| (failures.saturating_add(1), code));
}

/// Records the outcome of one round of destroying the material of deleted keys. `refused` names a
/// deleted key whose material could not be destroyed.
pub(super) fn record_destruction(store: &KeyStore, refused: Option<String>) {
    let finding = refused.map(|key| {
        let id = &store.name.id;
        let finding = Condition::JobFailing.found(
            format!("the custom key store {id} cannot destroy the material of deleted key {key}"),
            "see the server's log for the cause, or destroy the key in its HSM or token yourself",
        );
        finding.in_account(store.record.account)
    });
    let board = store.clients.get::<Board>();
    board.record_attempt("destruction", finding);
}

fn inspect(core: &Core, record: &KeyStoreRecord) -> Result<Option<Finding>, Failure> {
    let name = record.full_name();
    let subject = format!(
        "the custom key store {} of account {} in {}",
        record.id, record.account, record.region
    );
    Ok(match record.state {
        ConnectionState::Failed => {
            let code = record.error_code.as_deref().unwrap_or_default();
            Some(Condition::KeyStoreFailing.found(
                format!("the connection of {subject} failed with {code}"),
                "fix that error, then disconnect the store and connect it again",
            ))
        }
        ConnectionState::Disconnected if core.records.key_store_has_keys(&name)? => {
            Some(Condition::KeyStoreDisconnected.found(
                format!("{subject} is disconnected, so its keys are unusable"),
                format!(
                    "run `{}`",
                    Command::aws("kms connect-custom-key-store", &record.region)
                        .option("custom-key-store-id", &record.id)
                ),
            ))
        }
        // Only the leader checks HSM clusters. On any other node, the last check dates from when
        // that node was the leader, and is out of date.
        ConnectionState::Connected
            if matches!(record.backend, Backend::Cluster(_)) && core.lead().is_none() =>
        {
            None
        }
        ConnectionState::Connected => {
            let store = core.records.key_store(&name)?;
            store.and_then(|store| lasting_error(&store)).map(|code| {
                Condition::KeyStoreFailing.found(
                    format!("{subject} fails its checks with {}", code.as_str()),
                    "restore its proxy, token or HSMs; the store recovers without reconnecting",
                )
            })
        }
        _ => None,
    })
}

fn lasting_error(store: &KeyStore) -> Option<Code> {
    let checks = store.clients.get::<FailedChecks>();
    let (failures, code) = (*locked(&checks.0))?;
    (failures >= FAILURES_REPORTED).then_some(code)
}

/// Checks a store, and repeats a failed check until one succeeds or the store has failed often
/// enough to be reported.
async fn probe(service: Weak<Core>, name: KeyStoreName) {
    for _ in 0..FAILURES_REPORTED {
        let Some(core) = service.upgrade() else {
            return;
        };
        let Ok(Some(store)) = core.records.key_store(&name) else {
            return;
        };
        if store.record.state != ConnectionState::Connected {
            return;
        }
        let error = check(&core, &store).await;
        drop(core);
        if error.is_none() || lasting_error(&store).is_some() {
            return;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

/// Checks a proxy or a token. Repeated checks cannot lock the token, because `strongroom-token`
/// never tries a rejected PIN again.
async fn check(core: &Core, store: &KeyStore) -> Option<Code> {
    let error = match &store.record.backend {
        Backend::Cluster(_) => return None,
        Backend::Proxy(settings) => {
            let request_id = uuid(&*core.env.random);
            let cause = (PERIODIC_CHECK, request_id.as_str());
            let checked = proxy::check_health(core, settings, &store.name.region, cause).await;
            checked.err().map(|error| error.connection_error())
        }
        Backend::Token(settings) => {
            let checked = async { Token::of(core, store, settings)?.check().await };
            checked.await.err().map(|error| error.connection_error())
        }
    };
    record_check(store, error);
    error
}

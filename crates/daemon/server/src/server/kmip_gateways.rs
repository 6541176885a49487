//! The health of KMIP gateways. Each sends the state of its TLS files as a heartbeat.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use strongroom_aws::kmip::socket_account;
use strongroom_base::UnixMillis;
use strongroom_base::id::AccountId;
use strongroom_health::{Condition, Finding};
use tokio::time::Instant;

use crate::server::gateway_health::HEARTBEAT_TIMEOUT;
use crate::server::notices::LoadedFiles;

/// The path of a heartbeat, whose body is [`LoadedFiles`] in JSON, and whose query is the Region.
pub const HEARTBEAT_PATH: &str = "/kmip/heartbeat";

/// The last heartbeat on the socket of each account.
#[derive(Default)]
pub(crate) struct KmipGateways(Mutex<BTreeMap<AccountId, (LoadedFiles, Instant)>>);

impl KmipGateways {
    /// Expects a gateway on a socket from now on, if `principal` is that of a KMIP socket.
    pub(crate) fn expect_on(&self, principal: &str) {
        if let Some(account) = socket_account(principal) {
            self.record(account, LoadedFiles::default());
        }
    }

    pub(crate) fn record(&self, account: AccountId, files: LoadedFiles) {
        let mut heartbeats = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        heartbeats.insert(account, (files, Instant::now()));
    }

    pub(crate) fn findings(&self, now: UnixMillis) -> Vec<Finding> {
        let heartbeats = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut findings = Vec::new();
        for (account, (files, time)) in heartbeats.iter() {
            let gateway = format!("the KMIP gateway of account {account}");
            if time.elapsed() >= HEARTBEAT_TIMEOUT {
                let next_step = "check its log and start it, or remove its [[service]] and restart";
                findings.push(
                    Condition::GatewayDown
                        .found(format!("{gateway} has stopped or never started"), next_step),
                );
                continue;
            }
            findings.extend(files.findings(now).into_iter().map(|finding| Finding {
                cause: format!("in {gateway}, {}", finding.cause),
                ..finding
            }));
        }
        findings
    }
}

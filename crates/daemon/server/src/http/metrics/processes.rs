//! The metrics of the key process, the HSMs and the S3 gateway as supervised processes. HSMs are
//! counted by state, because the metrics name no resource of an account.

use std::fmt;
use std::sync::atomic::Ordering;

use strongroom_core::key_process::failures::Failures;
use strongroom_service_cloudhsm::registry::{HsmEntry, HsmRegistry, RunState};

use super::Families;
use crate::server::Server;
use crate::server::gateway_health::GatewayState;

/// The processes at the time of a scrape.
pub(super) struct Processes {
    key_process: Failures,
    hsms: Vec<(String, HsmEntry)>,
    hsm_failures: u64,
    /// The number of HSM clusters whose daily backup is skipped, or `None` on a single server.
    skipped_backups: Option<usize>,
    gateway: (GatewayState, Failures),
}

impl Processes {
    pub(super) fn of(server: &Server) -> Self {
        Self {
            key_process: server.notices().noted().key_process_failures,
            hsms: server
                .core()
                .map(|core| HsmRegistry::of(&core).all())
                .unwrap_or_default(),
            hsm_failures: server.metrics().hsm_failures(),
            skipped_backups: (server.core())
                .filter(|core| core.nodes().is_some())
                .map(|core| {
                    HsmRegistry::of(&core)
                        .skipped_backups
                        .load(Ordering::Relaxed)
                }),
            gateway: server.gateway_health.current(),
        }
    }

    pub(super) fn encode(&self, families: &mut Families<'_>) -> fmt::Result {
        let (gateway_state, gateway) = &self.gateway;
        let hsms = || self.hsms.iter().map(|(_, hsm)| hsm);
        let in_state = |name| hsms().filter(|hsm| hsm.state.name() == name).count();
        let by_state = RunState::NAMES.map(|name| (name, in_state(name)));
        families.gauges("hsms", "HSMs by state.", "state", &by_state)?;
        families.counter(
            "hsm_failures",
            "Unexpected exits and failed starts of HSMs.",
            self.hsm_failures,
        )?;
        families.gauge(
            "hsm_backups_skipped",
            "CloudHSM clusters whose daily backup the leader skips to save space in etcd.",
            self.skipped_backups,
        )?;
        families.gauge(
            "s3_gateway_up",
            "1 while the S3 gateway runs, 0 if it is expected but absent.",
            match gateway_state {
                GatewayState::NotConfigured | GatewayState::Idle => None,
                GatewayState::Disconnected | GatewayState::Failing => Some(0_u32),
                GatewayState::Serving => Some(1),
            },
        )?;
        families.gauges(
            "crash_looping_processes",
            "Child processes that failed three times in the last minute.",
            "process",
            &[
                ("key_process", self.key_process.is_crash_loop().into()),
                (
                    "hsm",
                    hsms().filter(|hsm| hsm.failures.is_crash_loop()).count(),
                ),
                ("s3_gateway", gateway.is_crash_loop().into()),
            ],
        )
    }
}

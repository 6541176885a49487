//! The health conditions of the processes, derived from what `strongroom status` shows of them.

use strongroom_base::id::{AccountId, Region};
use strongroom_core::key_process::secret_memory::advice;
use strongroom_health::{Condition, Finding};
use strongroom_key_protocol::launch::SECRET_MEMORY;
use strongroom_key_protocol::status::{Phase, Status};
use strongroom_service_cloudhsm::queries::HsmQueries;
use strongroom_store::Table;

use super::{HsmStatus, ProcessStatus, Processes};
use crate::custodians;
use strongroom_server::server::Server;

/// The protection that holds in a process that has obtained any secret memory.
const ROOT_KEYS_SECRET: &str = "root-keys-secret";

/// Returns the conditions of `processes`. `status` is the key process's own, if it answered.
pub(super) fn of(server: &Server, processes: &Processes, status: Option<&Status>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let (process, is_down) = (&processes.key_process, status.is_none());
    findings.extend(is_down.then(|| down(Condition::KeyProcessDown, "the key process", process)));
    findings.extend(crash_loop("the key process", process));
    let gateway = &processes.gateway;
    let is_missed = is_gateway_missed(server, gateway);
    findings.extend(is_missed.then(|| down(Condition::GatewayDown, "the S3 gateway", gateway)));
    findings.extend(crash_loop("the S3 gateway", gateway));
    for hsm in &processes.hsms {
        findings.extend(of_hsm(server, hsm));
    }
    let mut protections: Vec<_> = processes
        .hsms
        .iter()
        .flat_map(|hsm| hsm.protections.clone())
        .collect();
    if let Some(status) = status {
        findings.extend(of_key_process(server, status));
        let own = status.protections.0.iter();
        protections.extend(own.map(|protection| (protection.name.clone(), protection.held)));
    }
    findings.extend(secret_memory(&protections));
    findings
}

fn of_key_process(server: &Server, status: &Status) -> Vec<Finding> {
    let failed = (status.phase == Phase::Failed).then(|| {
        Condition::KeyProcessDown.found(
            "the key process has failed a self-test",
            "restart the server; if it fails again, reinstall the program and check the hardware",
        )
    });
    let slots = status.slots.0.iter();
    let untested = slots.filter(|slot| !slot.is_tested && !slot.info.kind.is_hardware());
    let untested = untested.map(|slot| {
        let name = &slot.info.name;
        let core = server.core();
        let listed = core.map(|core| custodians::list(&core, &status.slots.0));
        if custodians::awaits_test(&listed.unwrap_or_default(), slot) {
            let (cause, remedy) = custodians::describe_missing_test(slot);
            return Condition::SharesUntested.found(cause, format!("{remedy}, or remove the slot"));
        }
        Condition::SlotUntested.found(
            format!("nobody has shown that they hold the secret of slot {name}"),
            format!("run `strongroom slot test {name}`, or remove the slot"),
        )
    });
    failed.into_iter().chain(untested).collect()
}

/// The packaged configuration has a socket for a gateway, even where none is meant to run.
fn is_gateway_missed(server: &Server, gateway: &ProcessStatus) -> bool {
    let has_buckets = || {
        let found = server
            .core()
            .map(|core| core.records.has_any(Table::Buckets, &[]));
        matches!(found, Some(Ok(true)))
    };
    match gateway.state.as_str() {
        "failing" => true,
        "disconnected" => server.gateway_health.has_connected() || has_buckets(),
        _ => false,
    }
}

fn of_hsm(server: &Server, hsm: &HsmStatus) -> Vec<Finding> {
    let (subject, process) = (
        format!("the HSM {} of {}", hsm.id, hsm.cluster),
        &hsm.process,
    );
    let is_down = matches!(
        process.state.as_str(),
        "sealed" | "failing" | "unresponsive" | "zeroized"
    );
    let mut findings = Vec::from_iter(crash_loop(&subject, process));
    findings.extend(is_down.then(|| down(Condition::HsmDown, &subject, process)));
    if !findings.is_empty() {
        let account = cluster(server, &hsm.cluster).map(|(account, _)| account.to_string());
        for finding in &mut findings {
            finding.account.clone_from(&account);
        }
    }
    findings
}

/// Returns the account and Region of the cluster `id`, unless its record cannot be read.
pub(super) fn cluster(server: &Server, id: &str) -> Option<(AccountId, Region)> {
    let found = server.core()?.records.hsm_cluster_with_id(id).ok()??;
    Some((found.account, found.region.clone()))
}

/// The cause omits the last failure, which can name files that an HSM's owner must not see.
fn down(condition: Condition, subject: &str, process: &ProcessStatus) -> Finding {
    let next_step = process.next_step.as_deref();
    condition.found(
        format!("{subject} is {}", process.state),
        next_step.unwrap_or("see the server's log"),
    )
}

fn crash_loop(subject: &str, process: &ProcessStatus) -> Option<Finding> {
    process.crash_loop.then(|| {
        Condition::CrashLoop.found(
            format!("{subject} failed three times in a minute"),
            "fix the cause of the last failure, which `strongroom status` shows",
        )
    })
}

/// Reports secret memory that has run out, or that no process has obtained.
fn secret_memory(protections: &[(String, bool)]) -> Option<Finding> {
    let has = |name: &str, is_held: bool| protections.contains(&(name.to_owned(), is_held));
    has(SECRET_MEMORY, false).then(|| match has(ROOT_KEYS_SECRET, true) {
        true => Condition::SecretMemoryExhausted.found(
            "secret memory has run out, so root can read some keys",
            advice(),
        ),
        false => Condition::NoSecretMemory.found(
            "the server has no secret memory, so root can read all keys",
            format!(
                "{}; or add \"no_secret_memory\" to [health] accept, and restart",
                advice()
            ),
        ),
    })
}

#[cfg(test)]
mod tests;

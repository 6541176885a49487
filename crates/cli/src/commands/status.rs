//! `strongroom status`: how a server is, and which protections hold on its machine.

mod backup;
mod conditions;
mod nodes;

use std::io::{self, Write};
use std::time::Duration;

use strongroom_admin::clock::ClockStatus;
use strongroom_admin::processes::{HsmStatus, ProcessStatus};
use strongroom_admin::socket::reply::NodeConditions;
use strongroom_admin::socket::request::{self, Request};
use strongroom_admin::socket::{AuditAnswer, StatusAnswer};
use strongroom_core::restriction::Restriction;
use strongroom_key_protocol::launch::SECRET_MEMORY;

use crate::BoxError;
use crate::operator::Server;
use crate::output::Standard;

const PROTECTIONS_PER_LINE: usize = 5;
/// How long `--check` waits for an answer. The server waits up to 13 seconds for its processes.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    server: Server,
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Also show every node of the cluster
    #[arg(long)]
    all: bool,
    /// Fail if any health condition holds; with --all, on any node
    #[arg(long)]
    check: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut status = arguments.ask(request::Status {})?;
    if arguments.all {
        let cluster = arguments.ask(request::ListNodes {})?;
        add_other_nodes(arguments, &mut status)?;
        if arguments.json {
            nodes::print_json(&status, &cluster)?;
        } else {
            show(&status)?;
            nodes::show_all(&cluster)?;
        }
    } else if arguments.json {
        writeln!(Standard, "{}", serde_json::to_string_pretty(&status)?)?;
    } else {
        show(&status)?;
    }
    if !arguments.json {
        conditions::show_accepted(&status.accepted_conditions)?;
        conditions::show(&status.conditions)?;
    }
    match arguments.check {
        true => conditions::check(&status.conditions),
        false => Ok(()),
    }
}

impl Arguments {
    fn ask<R: Request>(&self, request: R) -> Result<R::Reply, BoxError> {
        let timeout = self.check.then_some(CHECK_TIMEOUT);
        self.server.ask_within(request, timeout)
    }
}

/// Adds the conditions of the other nodes, and names the node of each.
fn add_other_nodes(arguments: &Arguments, status: &mut StatusAnswer) -> Result<(), BoxError> {
    let all = &mut status.conditions;
    for finding in all.iter_mut() {
        finding.node = status.node.as_ref().map(|node| node.name.clone());
    }
    let NodeConditions { conditions } = arguments.ask(request::ListNodeConditions {})?;
    all.extend(conditions);
    all.sort_by_key(|finding| finding.severity);
    Ok(())
}

fn show(status: &StatusAnswer) -> io::Result<()> {
    writeln!(Standard, "state        {}", status.state)?;
    if let Some(reason) = &status.sealed_because {
        writeln!(Standard, "because      {reason}")?;
    }
    if status.store.is_some() && !status.restrictions.is_empty() {
        let reasons = status
            .restrictions
            .iter()
            .map(|(activity, reason)| format!("{} ({reason})", activity.replace('_', " ")));
        writeln!(
            Standard,
            "may not      {}",
            Vec::from_iter(reasons).join(", ")
        )?;
        // It is usual after a start, so no condition explains it.
        let uncompared = Restriction::Uncompared.name();
        if status.restrictions.values().any(|it| it == uncompared) {
            writeln!(
                Standard,
                "  effect     deletions and scheduled rotations wait until the server has read its backup target"
            )?;
        }
    }
    if let Some(clients) = &status.clients {
        writeln!(Standard, "endpoint     {}", clients.endpoint)?;
    }
    if let Some(node) = &status.node {
        nodes::show(node)?;
    }
    for fault in &status.not_renewed {
        writeln!(
            Standard,
            "NOT RENEWED  {fault}; nothing new from it is in use"
        )?;
    }
    if let Some(seal) = &status.seal {
        writeln!(
            Standard,
            "seal         {seal}, version {}",
            status.seal_version
        )?;
    }
    for sensor in &status.tamper.sensors {
        let effect = match status.tamper.destroy_slots {
            true => "seals and destroys slots",
            false => "seals",
        };
        writeln!(Standard, "sensor       {sensor}; an alarm {effect}")?;
    }
    if let Some(slot) = &status.unsealed_by {
        writeln!(Standard, "unsealed by  slot {slot}")?;
    }
    if status.shares_needed > 0 {
        writeln!(
            Standard,
            "shares       {} given, {} needed",
            status.shares_given, status.shares_needed
        )?;
    }
    if status.epoch > 0 {
        writeln!(
            Standard,
            "domain key   epoch {}, kept: {:?}",
            status.epoch, status.epochs
        )?;
    }
    writeln!(Standard, "self-tests   {} passed", status.self_tests_passed)?;
    if let Some(store) = &status.store {
        writeln!(
            Standard,
            "store        {}",
            match (store.absence_proved && store.writable, store.surveyed) {
                (true, true) => "sound",
                (true, false) => "unchanged since shutdown; verification in progress",
                (false, _) => "DAMAGED",
            }
        )?;
        writeln!(
            Standard,
            "deletion     {} keys pending{}",
            store.keys_pending_deletion,
            if store.deletion_held {
                ", HELD: the clock jumped, or timers cannot be read"
            } else {
                ""
            }
        )?;
    }
    if let Some(upgrade) = &status.upgrade {
        super::upgrade::show(upgrade)?;
    }
    if let Some(clock) = &status.clock {
        show_clock(clock)?;
    }
    if let Some(anchor) = &status.anchor {
        writeln!(Standard, "anchor       DOES NOT FIT: {}", anchor.text)?;
    }
    if let Some(schedule) = &status.backup {
        backup::show(schedule)?;
    }
    if let Some(journal) = &status.journal {
        backup::show_journal(journal, status.backup.as_ref())?;
    }
    show_audit(&status.audit)?;
    show_processes(status)?;
    writeln!(Standard, "protections of the key process")?;
    for (name, held) in &status.protections {
        writeln!(
            Standard,
            "  {} {name}",
            if *held { "holds " } else { "ABSENT" }
        )?;
    }
    Ok(())
}

fn show_clock(clock: &ClockStatus) -> io::Result<()> {
    let effect = match clock.offset_seconds > 0 {
        true => format!(
            "deletion and rotation wait for domain time; keys due: {}",
            clock.keys_due
        ),
        false => "key material, presigned URLs and OIDC tokens expire by domain time".to_owned(),
    };
    writeln!(
        Standard,
        "clocks       DISAGREE: system clock {}, domain time {}",
        clock.system_time, clock.domain_time
    )?;
    writeln!(Standard, "  effect     {effect}")?;
    writeln!(
        Standard,
        "  next step  correct the system clock, or run `strongroom domain confirm-clock` if it is right"
    )
}

fn show_processes(status: &StatusAnswer) -> io::Result<()> {
    show_process("key process ", &status.processes.key_process)?;
    if status.state == "sealed" {
        writeln!(
            Standard,
            "  next step  run `strongroom unseal`; HSMs start, and are listed, after that"
        )?;
    }
    for hsm in &status.processes.hsms {
        show_hsm(hsm)?;
    }
    show_process("S3 gateway  ", &status.processes.gateway)?;
    let of_hsms = status
        .processes
        .hsms
        .iter()
        .flat_map(|hsm| &hsm.protections);
    let protections = status.protections.iter().chain(of_hsms);
    let absent: Vec<_> = protections.filter(|(_, held)| !held).collect();
    if absent
        .iter()
        .any(|(name, _)| name.starts_with("full-memory"))
    {
        writeln!(
            Standard,
            "memory       the limit on locked memory is low, so fewer keys are cached"
        )?;
        writeln!(
            Standard,
            "  next step  raise it and restart; see docs/operations/memory.md#raise-the-limit"
        )?;
    }
    if absent.iter().any(|(name, _)| name == SECRET_MEMORY) {
        writeln!(
            Standard,
            "memory       some keys are outside secret memory, where root can read them"
        )?;
        let advice = status.processes.secret_memory_advice.as_deref();
        let advice = advice.unwrap_or("see docs/operations/memory.md");
        writeln!(Standard, "  next step  {advice}")?;
    }
    Ok(())
}

fn show_hsm(hsm: &HsmStatus) -> io::Result<()> {
    show_process(&format!("HSM          {}:", hsm.id), &hsm.process)?;
    if hsm.cluster != hsm.id {
        writeln!(Standard, "  cluster    {}", hsm.cluster)?;
    }
    for (label, wanted) in [("holds", true), ("ABSENT", false)] {
        let matching = hsm.protections.iter().filter(|(_, held)| *held == wanted);
        let names: Vec<_> = matching.map(|(name, _)| name.as_str()).collect();
        for line in names.chunks(PROTECTIONS_PER_LINE) {
            writeln!(Standard, "  {label:<10} {}", line.join(", "))?;
        }
    }
    Ok(())
}

fn show_process(label: &str, process: &ProcessStatus) -> io::Result<()> {
    let warning = if process.crash_loop {
        ", CRASH LOOP"
    } else {
        ""
    };
    writeln!(Standard, "{label} {}{warning}", process.state)?;
    if let (Some(cause), Some(age)) = (&process.last_failure, process.seconds_since_failure) {
        let count = process.failures;
        writeln!(
            Standard,
            "  failures   {count}, the last {age} s ago: {cause}"
        )?;
    }
    if let Some(step) = &process.next_step {
        writeln!(Standard, "  next step  {step}")?;
    }
    Ok(())
}

fn show_audit(audit: &AuditAnswer) -> io::Result<()> {
    let reserve = match audit.reserve.as_str() {
        "whole" => "intact",
        "in-use" => "IN USE: the disk is full, most changes are refused",
        _ => "USED UP: the disk is full, only calls that end access work",
    };
    writeln!(
        Standard,
        "audit log    {} records, {} unsigned, reserve {reserve}",
        audit.records, audit.unsigned
    )?;
    if let Some(time) = &audit.last_checkpoint {
        writeln!(Standard, "checkpoint   {time}")?;
    }
    if audit.passed_over > 0 {
        writeln!(
            Standard,
            "outbox       {} DAMAGED records skipped",
            audit.passed_over
        )?;
    }
    Ok(())
}

//! `strongroom status`: how a server is, and which protections hold on its machine.

mod conditions;
mod nodes;

use std::cell::LazyCell;
use std::io::{self, Write};
use std::time::Duration;

use strongroom_admin::socket::reply::NodeConditions;
use strongroom_admin::socket::request::{self, Request};
use strongroom_admin::socket::{StatusAnswer, status_lines};
use strongroom_aws::strongroom::StatusLine;
use strongroom_base::command::{CA, ENDPOINT_URL};

use crate::operator::Server;
use crate::output::Standard;
use crate::table::printable;
use crate::{BoxError, advice};

/// The width of a detail's label, which aligns its text with that of the other lines.
const DETAIL_WIDTH: usize = 10;
/// The same in a list, whose heading has no text to align with.
const LIST_WIDTH: usize = 6;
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
    let cluster = arguments.all.then(|| arguments.ask(request::ListNodes {}));
    let cluster = cluster.transpose()?;
    if arguments.all {
        add_other_nodes(arguments, &mut status)?;
    }
    direct_next_steps(&arguments.server, &mut status);
    match (&cluster, arguments.json) {
        (Some(cluster), true) => nodes::print_json(&status, cluster)?,
        (None, true) => writeln!(Standard, "{}", serde_json::to_string_pretty(&status)?)?,
        (cluster, false) => {
            print(&status_lines::of_server(&status))?;
            if let Some(cluster) = cluster {
                nodes::show_all(cluster)?;
            }
            conditions::show(&status.conditions)?;
        }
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

/// Names `server` in the commands that are meant for it, and not for another node.
fn direct_next_steps(server: &Server, status: &mut StatusAnswer) {
    let mut options = server.options();
    if let Some(clients) = &status.clients {
        options.push((ENDPOINT_URL, clients.endpoint.clone()));
        options.extend(clients.ca.clone().map(|file| (CA, file)));
    }
    let own = status.node.as_ref().map(|node| &node.name);
    let findings = status.conditions.iter_mut();
    let findings = findings.filter(|it| it.node.as_ref().is_none_or(|node| Some(node) == own));
    let hsms = status.processes.hsms.iter_mut();
    let steps = findings.map(|finding| &mut finding.next_step);
    let steps = steps.chain(hsms.filter_map(|hsm| hsm.process.next_step.as_mut()));
    let steps = steps.chain(status.upgrade.iter_mut().flat_map(|it| &mut it.next_step));
    // Most calls find no next step, and need not pay for the grammar.
    let target = LazyCell::new(|| advice::target(options));
    for step in steps {
        *step = target.direct(step);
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

/// Prints lines in two columns.
pub(super) fn print(lines: &[StatusLine]) -> io::Result<()> {
    let mut detail_width = DETAIL_WIDTH;
    for line in lines {
        let (label, text) = (line.label.as_str(), printable(line.text.as_str()));
        if line.is_detail.0 {
            writeln!(Standard, "  {label:<detail_width$} {text}")?;
        } else if text.is_empty() {
            detail_width = LIST_WIDTH;
            writeln!(Standard, "{label}")?;
        } else {
            detail_width = DETAIL_WIDTH;
            writeln!(Standard, "{label:<12} {text}")?;
        }
    }
    Ok(())
}

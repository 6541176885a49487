//! What a node without data asks the others: for an invitation, or whether all of them are empty.

use std::collections::BTreeSet;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::credential::Credential;
use super::protocol::{Reply, Request, STEP_TIMEOUT, receive, send};
use super::{JoinPort, invitations};
use crate::BoxError;
use crate::config::Config;
use crate::config::cluster::JoinTable;
use crate::table::printable;

const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Follows an invitation that was of no use, since each is an audited change.
const INVITATION_PAUSE: Duration = Duration::from_secs(10);
/// An invitation can wait for a leader, and for the lease of a lost node.
const INVITATION_TIMEOUT: Duration = Duration::from_secs(60);
/// An unchanged obstacle is logged again after this many attempts.
const REMINDER_ATTEMPTS: u32 = 60;

/// Why an attempt has failed.
enum Obstacle {
    /// It may pass.
    Passing(String),
    /// This node got an invitation, but could not use it.
    Local(String),
    /// The node at this address has this node's name.
    Namesake(String),
}

/// Paces attempts, and logs why they fail.
#[derive(Default)]
struct Attempts {
    cause: String,
    repetitions: u32,
}

impl Attempts {
    async fn pause(&mut self, cause: &str) {
        if self.cause != cause || self.repetitions == REMINDER_ATTEMPTS {
            tracing::warn!("this node has no data, and waits: {}", printable(cause));
            (self.cause, self.repetitions) = (cause.to_owned(), 0);
        }
        self.repetitions += 1;
        sleep(RETRY_PAUSE).await;
    }
}

/// Creates the data folder from an invitation, however long it takes to get one.
pub(crate) async fn join(config: &Config, table: &JoinTable, port: &JoinPort) {
    let joining = async {
        let mut attempts = Attempts::default();
        let namesake = loop {
            match try_to_join(config, table, &port.name).await {
                Ok(()) => return,
                Err(Obstacle::Passing(cause)) => attempts.pause(&cause).await,
                Err(Obstacle::Local(cause)) => {
                    attempts.pause(&cause).await;
                    sleep(INVITATION_PAUSE).await;
                }
                Err(Obstacle::Namesake(address)) => break address,
            }
        };
        // Another attempt, or a restart after an exit, would replace that node when it next stops.
        let cause = format!(
            "another node is called {}, at {namesake}; give this node another name, and restart it",
            port.name
        );
        loop {
            attempts.pause(&cause).await;
        }
    };
    port.answer_during(joining).await;
}

async fn try_to_join(config: &Config, table: &JoinTable, name: &str) -> Result<(), Obstacle> {
    let passing = |error: BoxError| Obstacle::Passing(error.to_string());
    let credential = Credential::read(&table.credential_file).map_err(passing)?;
    invitations::check_destination(config).map_err(passing)?;
    let (mut members, mut empty_namesakes, mut causes) = (Vec::new(), Vec::new(), Vec::new());
    for (address, reply) in describe_all(table, &credential).await {
        match reply {
            Ok(Reply::Member { name: other }) if other == name => {
                return Err(Obstacle::Namesake(address.to_owned()));
            }
            Ok(Reply::Member { .. }) => members.push(address),
            Ok(Reply::Empty { name: other }) if other == name => empty_namesakes.push(address),
            Ok(_) => {}
            Err(cause) => causes.push(format!("{address}: {cause}")),
        }
    }
    // One of them is this node. The second invitation for a name would withdraw the first.
    if empty_namesakes.len() > 1 {
        return Err(Obstacle::Passing(format!(
            "the nodes at {} are all called {name}; give each node its own name, and list it once",
            empty_namesakes.join(" and ")
        )));
    }
    for address in members {
        let request = Request::Invite {
            name: name.to_owned(),
        };
        let cause = match ask(address, &credential, &request, INVITATION_TIMEOUT).await {
            Ok(Reply::Invitation(invitation)) => {
                let accepted = invitations::accept(config, &invitation).await;
                accepted.map_err(|error| Obstacle::Local(error.to_string()))?;
                tracing::info!(from = address, "created the data folder from an invitation");
                return Ok(());
            }
            Ok(Reply::Refused { reason }) | Err(reason) => reason,
            Ok(_) => continue,
        };
        causes.push(format!("{address} refused: {cause}"));
    }
    Err(Obstacle::Passing(match causes.is_empty() {
        true => "no node in [cluster.join] has data; run 'strongroom recover' on one if the data was lost, or initialize one, with an unused prefix in etcd".to_owned(),
        false => causes.join(". "),
    }))
}

/// Returns whether this node is the first of the listed nodes, and none of them has data. Waits
/// until that is known, because a silent node may have the only copy of an earlier cluster.
pub(crate) async fn is_founder(table: &JoinTable, port: &JoinPort) -> Result<bool, BoxError> {
    let deciding = async {
        let mut attempts = Attempts::default();
        loop {
            let credential = Credential::read(&table.credential_file)?;
            match decide(&describe_all(table, &credential).await, &port.name) {
                Ok(is_founder) => return Ok(is_founder),
                Err(cause) => attempts.pause(&cause).await,
            }
        }
    };
    port.answer_during(deciding).await
}

/// Returns whether `replies` make the node `own` the founder, or why that is still open.
fn decide(replies: &[(&str, Result<Reply, String>)], own: &str) -> Result<bool, String> {
    let is_excluded = |(place, (_, reply)): (usize, &(_, _))| match reply {
        Ok(Reply::Empty { name }) => place == 0 && name != own,
        Ok(_) => true,
        Err(_) => false,
    };
    if replies.iter().enumerate().any(is_excluded) {
        return Ok(false);
    }
    let mut names = BTreeSet::new();
    for (address, reply) in replies {
        match reply {
            Ok(Reply::Empty { name }) if !names.insert(name) => {
                return Err(format!(
                    "another node is called {name}, at {address}; give each node its own name, and list it once"
                ));
            }
            Ok(_) => {}
            Err(cause) => {
                return Err(format!("a new cluster needs all nodes; {address}: {cause}"));
            }
        }
    }
    Ok(true)
}

/// Asks all listed nodes at once whether they have data.
async fn describe_all<'t>(
    table: &'t JoinTable,
    credential: &Credential,
) -> Vec<(&'t str, Result<Reply, String>)> {
    let start = |address: &String| {
        let (address, credential) = (address.clone(), credential.clone());
        strongroom_workers::spawn(async move {
            ask(&address, &credential, &Request::Describe, STEP_TIMEOUT).await
        })
    };
    let tasks: Vec<_> = table.nodes.iter().map(start).collect();
    let mut replies = Vec::new();
    for (address, task) in table.nodes.iter().zip(tasks) {
        let reply = task.await.unwrap_or_else(|error| Err(error.to_string()));
        replies.push((address.as_str(), reply));
    }
    replies
}

async fn ask(
    address: &str,
    Credential { key }: &Credential,
    request: &Request,
    time_max: Duration,
) -> Result<Reply, String> {
    let exchange = async {
        let stream = TcpStream::connect(address).await?;
        // The pinned key identifies the peer, so the name is not used.
        let (connector, name) = (
            key.connector(key.public.clone())?,
            Ipv4Addr::UNSPECIFIED.into(),
        );
        let mut stream = connector.connect(name, stream).await?;
        send(&mut stream, request).await?;
        receive(&mut stream).await
    };
    match timeout(time_max, exchange).await {
        Ok(Ok(reply)) => Ok(reply),
        Ok(Err(error)) => Err(explain(&error)),
        Err(_) => Err("no reply; check the address and the firewall".to_owned()),
    }
}

fn explain(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::InvalidData => {
            "it has another join credential, or this is not its join port; give all nodes the same file".to_owned()
        }
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => {
            "it closed the connection; run 'strongroom status' there".to_owned()
        }
        io::ErrorKind::ConnectionRefused => "nothing listens there; start that node".to_owned(),
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decides for the node `a`. A capital letter is a member, and `?` does not answer.
    fn decided(nodes: &str) -> Option<bool> {
        let reply = |node: char| match (node, node.to_string()) {
            ('?', _) => Err("silent".to_owned()),
            ('A'..='Z', name) => Ok(Reply::Member { name }),
            (_, name) => Ok(Reply::Empty { name }),
        };
        let replies: Vec<_> = nodes.chars().map(|node| ("h:1", reply(node))).collect();
        decide(&replies, "a").ok()
    }

    #[test]
    fn only_the_first_of_all_empty_nodes_founds_a_cluster() {
        for nodes in ["a", "abc"] {
            assert_eq!(decided(nodes), Some(true), "{nodes}");
        }
        for nodes in ["bac", "ba?", "aBc", "a?C", "?aC", "Abc"] {
            assert_eq!(decided(nodes), Some(false), "{nodes}");
        }
        for nodes in ["ab?", "?ac", "aba", "abb"] {
            assert_eq!(decided(nodes), None, "{nodes}");
        }
    }
}

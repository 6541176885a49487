//! Failover between the members of one etcd cluster.
//!
//! All calls and watches share one connection. When a call on it fails, times out or is dropped,
//! all of them move to the next member, so a watch never stays on a member that hangs.

use std::sync::OnceLock;
use std::time::Duration;

use tokio::sync::{Mutex, watch};
use tokio::time::timeout;

use crate::failure::{Failure, Failures};
use crate::grpc::Channel;
use crate::location::Member;
use crate::messages::{Method, Range};
use crate::transport::Transport;

/// Covers TCP, TLS and the first call.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(4);

pub(crate) struct Members {
    /// Never empty.
    members: Vec<Member>,
    transport: Transport,
    /// A key that the client may read.
    probe_key: Vec<u8>,
    /// The ID of the first cluster that responded.
    cluster_id: OnceLock<u64>,
    /// Counts failovers. Modulo the number of members, it selects the current one.
    epoch: watch::Sender<usize>,
    /// The connection, and the epoch in which it is valid.
    connection: Mutex<Option<(usize, Channel)>>,
}

/// Whether a request that may have reached one member is sent to the next.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Delivery {
    AtMostOnce,
    Repeatable,
}

/// One use of the current member. Dropping it causes a failover, unless it keeps the member.
pub(crate) struct Attempt<'m> {
    members: &'m Members,
    epoch: usize,
    pub member: &'m Member,
    keeps_member: bool,
}

impl Members {
    pub(crate) fn new(members: Vec<Member>, transport: Transport, probe_key: Vec<u8>) -> Self {
        Self {
            members,
            transport,
            probe_key,
            cluster_id: OnceLock::new(),
            epoch: watch::Sender::new(0),
            connection: Mutex::new(None),
        }
    }

    pub(crate) fn all(&self) -> &[Member] {
        &self.members
    }

    /// Calls the current member, and after a failure each of the others.
    pub(crate) async fn call<M: Method>(
        &self,
        request: &M,
        delivery: Delivery,
    ) -> Result<M::Response, Failures> {
        let mut failures = Failures::default();
        for mut attempt in self.attempts() {
            let channel = match attempt.channel().await {
                Ok(channel) => channel,
                Err(failure) => {
                    failures.push(attempt.member, failure);
                    continue;
                }
            };
            match within(CALL_TIMEOUT, channel.call(request)).await {
                Ok(response) => {
                    attempt.keep_member();
                    return Ok(response);
                }
                Err(failure) if failure.is_final() => {
                    attempt.keep_member();
                    return Err(Failures::of(attempt.member, failure));
                }
                Err(failure) => failures.push(attempt.member, failure),
            }
            if delivery == Delivery::AtMostOnce {
                break;
            }
        }
        Err(failures)
    }

    /// As many attempts as there are members, each at the member that is current when it begins.
    pub(crate) fn attempts(&self) -> impl Iterator<Item = Attempt<'_>> {
        self.members.iter().filter_map(|_| {
            let epoch = *self.epoch.borrow();
            Some(Attempt {
                members: self,
                epoch,
                member: self.members.get(epoch % self.members.len())?,
                keeps_member: false,
            })
        })
    }

    /// Opens a connection, and verifies that it leads to a working member of the same cluster
    /// before anything is written to it.
    pub(crate) async fn connect(&self, member: &Member) -> Result<Channel, Failure> {
        let probe = Range {
            key: self.probe_key.clone(),
            serializable: true,
            ..Range::default()
        };
        let connecting = async {
            let channel = self.transport.connect(member).await?;
            let response = channel.call(&probe).await?;
            Ok((channel, response.header.ok_or(Failure::NotEtcd)?))
        };
        let (channel, header) = match within(CONNECT_TIMEOUT, connecting).await {
            Err(Failure::Disconnected(_)) => Err(self.transport.closed_early()),
            outcome => outcome,
        }?;
        if *self.cluster_id.get_or_init(|| header.cluster_id) != header.cluster_id {
            return Err(Failure::OtherCluster);
        }
        Ok(channel)
    }
}

impl Attempt<'_> {
    /// Returns the shared connection, and opens it if necessary.
    pub(crate) async fn channel(&self) -> Result<Channel, Failure> {
        let connecting = async {
            let mut connection = self.members.connection.lock().await;
            if let Some((epoch, channel)) = &*connection
                && *epoch == self.epoch
                && channel.is_open()
            {
                return Ok(channel.clone());
            }
            *connection = None;
            let channel = self.members.connect(self.member).await?;
            *connection = Some((self.epoch, channel.clone()));
            Ok(channel)
        };
        tokio::select! {
            biased;
            () = self.superseded() => Err(Failure::Superseded),
            outcome = connecting => outcome,
        }
    }

    /// Waits until another call has caused a failover.
    pub(crate) async fn superseded(&self) {
        let mut epochs = self.members.epoch.subscribe();
        // The sender outlives this attempt.
        let _never_closed = epochs.wait_for(|epoch| *epoch != self.epoch).await;
    }

    pub(crate) fn keep_member(&mut self) {
        self.keeps_member = true;
    }

    /// Moves to the next member. Concurrent calls that fail together cause one failover.
    pub(crate) fn fail_over(&self) {
        self.members.epoch.send_if_modified(|epoch| {
            let is_current = *epoch == self.epoch;
            *epoch = epoch.wrapping_add(usize::from(is_current));
            is_current
        });
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if !self.keeps_member {
            self.fail_over();
        }
    }
}

pub(crate) async fn within<T>(
    limit: Duration,
    call: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    timeout(limit, call).await.unwrap_or(Err(Failure::Timeout))
}

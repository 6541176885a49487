//! Failover between the members of one etcd cluster.
//!
//! All calls and watches share one connection. When a call on it fails, times out or is dropped,
//! all of them move to the next member, so a watch never stays on a member that hangs.

use std::collections::VecDeque;
use std::sync::OnceLock;
use std::time::Duration;

use strongroom_store::scale_to_lease;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, timeout};

use crate::certificates::Chain;
use crate::failure::{Failure, Failures};
use crate::grpc::Channel;
use crate::location::Member;
use crate::messages::{Method, Range};
use crate::transport::Transport;

/// Covers TCP, TLS and the first call. Both timeouts scale with the lease.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const CALL_TIMEOUT: Duration = Duration::from_secs(4);

pub(crate) struct Members {
    pub transport: Transport,
    /// The ID of the cluster that was remembered, or else of the first that responded.
    pub cluster_id: OnceLock<u64>,
    lease: Duration,
    /// A key that the client may read.
    probe_key: Vec<u8>,
    rotation: watch::Sender<Rotation>,
    connection: Mutex<Option<Connection>>,
}

struct Rotation {
    /// Counts failovers.
    epoch: usize,
    /// Never empty. The first is the current one.
    members: VecDeque<Member>,
    /// Why each of them was last left.
    causes: Vec<(Member, Failure)>,
}

/// The shared connection.
#[derive(Clone)]
pub(crate) struct Connection {
    pub channel: Channel,
    /// The epoch in which it is valid.
    epoch: usize,
    opened: Instant,
}

/// A new connection to a member of the right cluster.
pub(crate) struct Reached {
    pub channel: Channel,
    pub member_id: u64,
    /// Empty without TLS.
    pub chain: Chain,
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
    pub member: Member,
    keeps_member: bool,
}

impl Members {
    pub(crate) fn new(
        members: Vec<Member>,
        transport: Transport,
        probe_key: Vec<u8>,
        lease: Duration,
    ) -> Self {
        Self {
            transport,
            cluster_id: OnceLock::new(),
            lease,
            probe_key,
            rotation: watch::Sender::new(Rotation {
                epoch: 0,
                members: members.into(),
                causes: Vec::new(),
            }),
            connection: Mutex::new(None),
        }
    }

    /// Returns the addresses in use, the current one first.
    pub(crate) fn addresses(&self) -> Vec<Member> {
        self.rotation.borrow().members.iter().cloned().collect()
    }

    /// Uses `addresses`, which must not be empty. Calls stay on the current one if it is among them.
    pub(crate) fn set_addresses(&self, addresses: &[Member]) {
        self.rotation.send_modify(|rotation| {
            let current = rotation.members.front();
            let position = addresses.iter().position(|one| Some(one) == current);
            rotation.members = addresses.iter().cloned().collect();
            rotation.causes.retain(|(one, _)| addresses.contains(one));
            match position {
                Some(position) => rotation.members.rotate_left(position),
                None => rotation.epoch = rotation.epoch.wrapping_add(1),
            }
        });
    }

    pub(crate) fn connect_timeout(&self) -> Duration {
        scale_to_lease(CONNECT_TIMEOUT, self.lease)
    }

    pub(crate) fn call_timeout(&self) -> Duration {
        scale_to_lease(CALL_TIMEOUT, self.lease)
    }

    /// A read that any member answers by itself.
    pub(crate) fn probe(&self) -> Range {
        Range {
            key: self.probe_key.clone(),
            serializable: true,
            ..Range::default()
        }
    }

    /// Calls the current member, and after a failure each of the others.
    pub(crate) async fn call<M: Method>(
        &self,
        request: &M,
        delivery: Delivery,
    ) -> Result<M::Response, Failures> {
        let mut failures = Failures::default();
        for mut attempt in self.attempts() {
            let begun = Instant::now();
            let connection = match attempt.connection().await {
                Ok(connection) => connection,
                Err(failure) => {
                    attempt.fail_over(&failure);
                    failures.push(&attempt.member, failure);
                    continue;
                }
            };
            // The member has just answered, and connecting used up part of the caller's patience.
            // If a slow member were abandoned now, the next one would fare no better.
            if connection.opened > begun {
                attempt.keep_member();
            }
            match within(self.call_timeout(), connection.channel.call(request)).await {
                Ok(response) => {
                    attempt.keep_member();
                    return Ok(response);
                }
                Err(failure) if failure.is_final() => {
                    attempt.keep_member();
                    return Err(Failures::of(&attempt.member, failure));
                }
                Err(failure) => {
                    attempt.fail_over(&failure);
                    failures.push(&attempt.member, failure);
                }
            }
            if delivery == Delivery::AtMostOnce {
                break;
            }
        }
        Err(failures)
    }

    /// As many attempts as there are members, each at the member that is current when it begins.
    pub(crate) fn attempts(&self) -> impl Iterator<Item = Attempt<'_>> {
        let count = self.rotation.borrow().members.len();
        (0..count).filter_map(|_| {
            let rotation = self.rotation.borrow();
            let member = rotation.members.front()?.clone();
            Some(Attempt {
                members: self,
                epoch: rotation.epoch,
                member,
                keeps_member: false,
            })
        })
    }

    /// Opens a connection, and verifies that it leads to a working member of the same cluster
    /// before anything is written to it.
    pub(crate) async fn connect(&self, member: &Member) -> Result<Reached, Failure> {
        let probe = self.probe();
        let connecting = async {
            let (channel, chain) = self.transport.connect(member, self.lease).await?;
            let response = channel.call(&probe).await?;
            Ok((channel, chain, response.header.ok_or(Failure::NotEtcd)?))
        };
        let (channel, chain, header) = match within(self.connect_timeout(), connecting).await {
            Err(Failure::Disconnected(_)) => Err(self.transport.closed_early()),
            outcome => outcome,
        }?;
        if *self.cluster_id.get_or_init(|| header.cluster_id) != header.cluster_id {
            return Err(Failure::OtherCluster);
        }
        Ok(Reached {
            channel,
            member_id: header.member_id,
            chain,
        })
    }
}

impl Attempt<'_> {
    /// Returns the shared connection, and opens it if necessary.
    pub(crate) async fn connection(&self) -> Result<Connection, Failure> {
        let connecting = async {
            let mut shared = self.members.connection.lock().await;
            if let Some(connection) = &*shared
                && connection.epoch == self.epoch
                && connection.channel.is_open()
            {
                return Ok(connection.clone());
            }
            *shared = None;
            let channel = self.members.connect(&self.member).await?.channel;
            let connection = Connection {
                channel,
                epoch: self.epoch,
                opened: Instant::now(),
            };
            *shared = Some(connection.clone());
            Ok(connection)
        };
        tokio::select! {
            biased;
            failure = self.superseded() => Err(failure),
            outcome = connecting => outcome,
        }
    }

    /// Waits until another call has caused a failover, and returns its cause.
    pub(crate) async fn superseded(&self) -> Failure {
        let mut rotations = self.members.rotation.subscribe();
        // The sender outlives this attempt.
        drop(rotations.wait_for(|now| now.epoch != self.epoch).await);
        let rotation = rotations.borrow();
        let left = rotation.causes.iter().find(|(one, _)| *one == self.member);
        let unlisted = || Failure::Interrupted("it is no longer listed as a member".to_owned());
        let cause = left.map_or_else(unlisted, |(_, cause)| cause.clone());
        Failure::Superseded(Box::new(cause))
    }

    pub(crate) fn keep_member(&mut self) {
        self.keeps_member = true;
    }

    /// Moves to the next member. Concurrent calls that fail together cause one failover.
    pub(crate) fn fail_over(&self, cause: &Failure) {
        self.members.rotation.send_if_modified(|rotation| {
            let is_current = rotation.epoch == self.epoch;
            if is_current {
                rotation.epoch = rotation.epoch.wrapping_add(1);
                rotation.members.rotate_left(1);
                rotation.causes.retain(|(one, _)| *one != self.member);
                rotation.causes.push((self.member.clone(), cause.clone()));
            }
            is_current
        });
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if !self.keeps_member {
            // The caller has stopped waiting.
            self.fail_over(&Failure::Timeout);
        }
    }
}

pub(crate) async fn within<T>(
    limit: Duration,
    call: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    timeout(limit, call).await.unwrap_or(Err(Failure::Timeout))
}

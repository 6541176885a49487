//! Why a call to one member failed, and what the operator is told about it.

use std::fmt;

use strongroom_store::{SHARED_WRITES_MAX, SharedError};
use x509_cert::der::DateTime;

use crate::location::Member;

// gRPC status codes.
const INVALID_ARGUMENT: u32 = 3;
const PERMISSION_DENIED: u32 = 7;
const OUT_OF_RANGE: u32 = 11;
const UNIMPLEMENTED: u32 = 12;
const DATA_LOSS: u32 = 15;
const UNAUTHENTICATED: u32 = 16;

/// How much of a peer's message is repeated in an error.
const QUOTED_CHARACTERS_MAX: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    Unreachable(String),
    Timeout,
    /// Another call left the member for this cause, which says nothing about this call's request.
    Superseded(Box<Self>),
    Disconnected(String),
    /// The member reported a transient error.
    Interrupted(String),
    NoLeader,
    /// A certificate or key file cannot be used.
    Credentials(String),
    Handshake(String),
    /// The member's certificate expired at this time.
    Expired(DateTime),
    /// A new TLS connection ended without a response. The member may have rejected the client
    /// certificate, may not serve TLS, or may just be stopping.
    ClosedTls,
    /// A new plain connection ended without a response in HTTP/2.
    ClosedPlain,
    NotEtcd,
    OtherCluster,
    Denied,
    CompactionDenied,
    StatusDenied,
    TooManyOperations,
    RequestTooLarge,
    ResponseTooLarge,
    Invalid(String),
    Full,
    Corrupt,
    Compacted,
}

impl Failure {
    /// Interprets a gRPC status other than OK. etcd's own client also distinguishes errors by their
    /// message (`api/v3rpc/rpctypes/error.go`).
    pub(crate) fn from_status(code: u32, message: &str) -> Self {
        let says = |text| message.contains(text);
        match code {
            OUT_OF_RANGE => Self::Compacted,
            PERMISSION_DENIED | UNAUTHENTICATED => Self::Denied,
            UNIMPLEMENTED => Self::NotEtcd,
            DATA_LOSS => Self::Corrupt,
            _ if says("database space exceeded") => Self::Full,
            _ if says("no leader") => Self::NoLeader,
            _ if says("user name is empty") => Self::Denied,
            _ if says("too many operations") => Self::TooManyOperations,
            _ if says("request is too large") || says("received message larger") => {
                Self::RequestTooLarge
            }
            // The other meaning is that users or roles changed during the call.
            INVALID_ARGUMENT if !says("revision of auth store is old") => {
                Self::Invalid(quote(message))
            }
            _ => Self::Interrupted(quote(message)),
        }
    }

    /// Whether every member would answer the same, so that trying another is pointless.
    pub(crate) fn is_final(&self) -> bool {
        matches!(
            self,
            Self::Full | Self::Compacted | Self::ResponseTooLarge | Self::Invalid(_) | Self::Denied
        )
    }

    /// Whether the member is down or cut off, as opposed to misconfigured.
    pub(crate) fn is_outage(&self) -> bool {
        matches!(
            self,
            Self::Unreachable(_)
                | Self::Timeout
                | Self::Disconnected(_)
                | Self::Interrupted(_)
                | Self::NoLeader
        )
    }

    pub(crate) fn remedy(&self) -> &'static str {
        match self {
            Self::Unreachable(_) => {
                "check that etcd runs at this address, or set `endpoints` in [cluster.etcd] if all its members have moved"
            }
            Self::Timeout => {
                "check that etcd runs at this address, and raise `lease_seconds` in [cluster] if it is slow"
            }
            Self::Superseded(cause) => cause.remedy(),
            Self::Disconnected(_) | Self::Interrupted(_) => {
                "check that etcd runs at this address and that `etcdctl endpoint health` succeeds"
            }
            Self::NoLeader => "start or reconnect a majority of etcd's members",
            Self::Credentials(_) => "replace the file that [cluster.etcd] names",
            Self::Handshake(_) => {
                "check that etcd serves TLS with a current certificate for this host, issued by `ca` in [cluster.etcd]"
            }
            Self::Expired(_) => "renew the certificate in the member's --cert-file",
            Self::ClosedTls => {
                "check that etcd runs and serves TLS, and that its --trusted-ca-file issued `certificate` in [cluster.etcd] for client authentication"
            }
            Self::ClosedPlain => {
                "check that etcd runs, use its client port, and set `ca`, `certificate` and `key` in [cluster.etcd] if it serves TLS"
            }
            Self::NotEtcd | Self::ResponseTooLarge | Self::Invalid(_) | Self::Compacted => {
                "use the client port of etcd 3.4 or later"
            }
            Self::OtherCluster => {
                "list only members of one etcd cluster, or if you replaced the cluster, delete any etcd.members in the data folder and restart the node"
            }
            Self::Denied => {
                "grant the etcd user that the certificate's common name identifies a role with `readwrite` on the keys that begin with /PREFIX/"
            }
            Self::CompactionDenied => {
                "start every member with --auto-compaction-retention=2m, or grant the role `root` to the etcd user that the certificate's common name identifies"
            }
            Self::StatusDenied => {
                "let the call Maintenance/Status through any proxy, or grant the role `root` to the etcd user that the certificate's common name identifies"
            }
            Self::Corrupt => {
                "replace the member that `etcdctl alarm list` names, then run `etcdctl alarm disarm`"
            }
            Self::TooManyOperations => "start every member with --max-txn-ops=512",
            Self::RequestTooLarge => "start every member with --max-request-bytes=1572864 or more",
            Self::Full => {
                "raise --quota-backend-bytes or run `etcdctl compact` and `etcdctl defrag`, then run `etcdctl alarm disarm`"
            }
        }
    }

    fn error(&self, text: String) -> SharedError {
        match self {
            Self::Unreachable(_)
            | Self::Timeout
            | Self::Superseded(_)
            | Self::Disconnected(_)
            | Self::Interrupted(_)
            | Self::NoLeader
            | Self::ClosedTls
            | Self::ClosedPlain
            | Self::NotEtcd
            | Self::Corrupt
            | Self::ResponseTooLarge => SharedError::Unavailable(text),
            Self::Credentials(_)
            | Self::Handshake(_)
            | Self::Expired(_)
            | Self::OtherCluster
            | Self::Denied
            | Self::CompactionDenied
            | Self::StatusDenied
            | Self::TooManyOperations
            | Self::RequestTooLarge
            | Self::Invalid(_) => SharedError::Rejected(text),
            Self::Full => SharedError::Full(text),
            Self::Compacted => SharedError::Compacted,
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(cause) => write!(out, "is unreachable: {cause}"),
            Self::Timeout => out.write_str("did not respond in time"),
            Self::Superseded(cause) => fmt::Display::fmt(&**cause, out),
            Self::Disconnected(cause) => write!(out, "closed the connection: {cause}"),
            Self::Interrupted(cause) => write!(out, "did not complete the call: {cause}"),
            Self::NoLeader => out.write_str("has no quorum"),
            Self::Credentials(cause) => write!(out, "cannot be used: {cause}"),
            Self::Handshake(cause) => write!(out, "failed the TLS handshake: {cause}"),
            Self::Expired(until) => write!(
                out,
                "failed the TLS handshake: its certificate has expired (valid until {until})"
            ),
            Self::ClosedTls | Self::ClosedPlain => {
                out.write_str("closed the connection without a response")
            }
            Self::NotEtcd => out.write_str("does not serve the etcd v3 API"),
            Self::OtherCluster => out.write_str("belongs to another etcd cluster"),
            Self::Denied => out.write_str("denied access"),
            Self::CompactionDenied => out.write_str("lets only the role `root` compact"),
            Self::StatusDenied => out.write_str("refuses to report its status"),
            Self::Corrupt => out.write_str("has found that a member's data is corrupt"),
            Self::TooManyOperations => write!(
                out,
                "rejects transactions of {SHARED_WRITES_MAX} operations"
            ),
            Self::RequestTooLarge => out.write_str("rejected a request as too large"),
            Self::ResponseTooLarge => out.write_str("sent a response that is too large"),
            Self::Invalid(cause) => write!(out, "rejected the call: {cause}"),
            Self::Full => out.write_str("is full"),
            Self::Compacted => out.write_str("does not have the requested revision"),
        }
    }
}

/// The failures of one call, in the order in which the members were tried.
#[derive(Debug, Default)]
pub(crate) struct Failures(Vec<(Member, Failure)>);

impl Failures {
    pub(crate) fn of(member: &Member, failure: Failure) -> Self {
        Self(vec![(member.clone(), failure)])
    }

    pub(crate) fn push(&mut self, member: &Member, failure: Failure) {
        self.0.push((member.clone(), failure));
    }

    pub(crate) fn last(&self) -> Option<&Failure> {
        self.0.last().map(|(_, failure)| failure)
    }

    /// Keeps only the last member, with a more precise `failure`.
    pub(crate) fn refine(mut self, failure: Failure) -> Self {
        let last = self.0.pop().map(|(member, _)| (member, failure));
        Self(Vec::from_iter(last))
    }
}

impl fmt::Display for Failures {
    /// Members that failed in the same way share one sentence.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let groups = self.0.chunk_by(|one, next| one.1 == next.1);
        let sentences = groups.filter_map(|group| {
            let (_, failure) = group.first()?;
            let members: Vec<String> = group.iter().map(|(one, _)| one.to_string()).collect();
            let (members, remedy) = (members.join(", "), failure.remedy());
            Some(format!("etcd at {members} {failure}; {remedy}"))
        });
        out.write_str(&sentences.collect::<Vec<_>>().join(". "))
    }
}

impl From<Failures> for SharedError {
    /// The last failure decides, because a transaction reaches at most the last member.
    fn from(failures: Failures) -> Self {
        let text = failures.to_string();
        match failures.last() {
            Some(failure) => failure.error(text),
            None => Self::Unavailable(text),
        }
    }
}

/// Makes a peer's text safe for a log line.
pub(crate) fn quote(text: &str) -> String {
    let printable = text.chars().filter(|character| !character.is_control());
    printable.take(QUOTED_CHARACTERS_MAX).collect()
}

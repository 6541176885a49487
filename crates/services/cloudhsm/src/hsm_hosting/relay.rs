//! Relays TCP connections from remote clients to the sockets of HSMs.
//!
//! TLS terminates in the HSM, so the relay cannot read the traffic. A connection may start with a
//! line that names its cluster.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, TcpListener as StdTcpListener};
use std::path::{Path, PathBuf};
use std::sync::Weak;
use std::time::Duration;

use rustix::net::sockopt::{set_socket_keepalive, set_tcp_keepidle};
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::uses::announcement;
use strongroom_workers::connections::{Connections, Slot, SlotHandle};
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::tcp::OwnedReadHalf;
use tokio::net::{TcpListener, TcpStream, UnixDatagram};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::sockets;
use crate::crypto_user::connect_to;
use crate::queries::HsmQueries;
use crate::records::HsmClusterRecord;
use crate::registry::{HsmRegistry, RunState};

/// The maximum number of concurrent connections. One HSM has room for these and the evicted ones.
const CONNECTIONS_MAX: usize = 1024;
/// How long a client may take to send its preamble.
const PREAMBLE_TIMEOUT: Duration = Duration::from_secs(10);
/// The relay cannot see a login, but by this age an HSM has closed surplus idle strangers.
const ESTABLISHED_AGE: Duration = Duration::from_secs(12);
/// An evicted connection is closed when nothing has followed a reply for this long.
const QUIET_TIME: Duration = Duration::from_millis(100);
/// How long a client may leave a reply unread.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
/// The idle time before TCP sends keepalive probes.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(60);
/// The size of the read buffer, slightly more than the largest TLS record.
const BUFFER_BYTES: usize = 18 * 1024;
/// The maximum length of the line that names a cluster.
const NAME_BYTES_MAX: usize = 64;
/// The first byte of a TLS connection: the content type of a handshake record (RFC 8446 §5.1).
const TLS_HANDSHAKE: u8 = 22;
/// The delay after a failed `accept`.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Relays connections until the future is dropped.
pub(super) async fn run(
    core_handle: Weak<Core>,
    folder: PathBuf,
    listener: StdTcpListener,
) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    record_outcome(&core_handle, None);
    let slots = Connections::new(CONNECTIONS_MAX);
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            Some(_) = connections.join_next() => continue,
        };
        record_outcome(&core_handle, accepted.as_ref().err());
        let Ok((stream, peer)) = accepted else {
            tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
            continue;
        };
        let slot = slots.admit(peer.ip());
        if slot.as_ref().is_none_or(Slot::has_evicted)
            && let Some(core) = core_handle.upgrade()
        {
            core.metrics.note_refused_connection();
        }
        let Some(slot) = slot else {
            continue;
        };
        let (core_handle, folder) = (core_handle.clone(), folder.clone());
        connections.spawn(async move {
            // Closing the connection is the only way to report an error outside of TLS.
            let serving = serve(&core_handle, &folder, stream, peer.ip(), slot.handle());
            let _ = slot.hold(serving).await;
        });
    }
}

/// Records whether the listener works, for the condition `job_failing`.
pub(super) fn record_outcome(core_handle: &Weak<Core>, error: Option<&io::Error>) {
    if let Some(core) = core_handle.upgrade() {
        core.health
            .record_job("the listener for remote HSM clients", error);
    }
}

async fn serve(
    core_handle: &Weak<Core>,
    folder: &Path,
    stream: TcpStream,
    peer: IpAddr,
    slot: SlotHandle,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    set_socket_keepalive(&stream, true)?;
    set_tcp_keepidle(&stream, KEEPALIVE_IDLE)?;
    let (mut incoming, outgoing) = stream.into_split();
    let preamble = timeout(PREAMBLE_TIMEOUT, read_preamble(&mut incoming)).await??;
    let hsm = connect_to_hsm(core_handle, folder, preamble.cluster.as_deref(), peer)?;
    // INVARIANT: this is the first message, so nothing that the client sends can take its place.
    hsm.send(&announcement(&peer.to_canonical().to_string()))
        .await?;
    hsm.send(&preamble.data).await?;
    let establish = async {
        tokio::time::sleep(ESTABLISHED_AGE).await;
        slot.establish();
        std::future::pending().await
    };
    let (awaits_reply, mut traffic) = watch::channel(true);
    let drain = async {
        slot.evicted().await;
        while timeout(QUIET_TIME, traffic.changed()).await.is_ok() || *awaits_reply.borrow() {}
    };
    tokio::select! {
        biased;
        result = forward_to_client(&hsm, outgoing, &awaits_reply) => result,
        result = forward_to_hsm(incoming, &hsm, &awaits_reply) => result,
        result = establish => result,
        () = drain => Ok(()),
    }
}

/// The first bytes of a connection.
struct Preamble {
    /// The cluster that the client named.
    cluster: Option<String>,
    /// The bytes already read that belong to the TLS stream.
    data: Vec<u8>,
}

async fn read_preamble(incoming: &mut OwnedReadHalf) -> io::Result<Preamble> {
    let mut name = Vec::new();
    loop {
        let byte = incoming.read_u8().await?;
        match byte {
            TLS_HANDSHAKE if name.is_empty() => {
                return Ok(Preamble {
                    cluster: None,
                    data: vec![byte],
                });
            }
            b'\n' => break,
            _ if name.len() < NAME_BYTES_MAX => name.push(byte),
            _ => return Err(ErrorKind::InvalidData.into()),
        }
    }
    let cluster = String::from_utf8(name).map_err(|_| ErrorKind::InvalidData)?;
    Ok(Preamble {
        cluster: Some(cluster),
        data: vec![incoming.read_u8().await?],
    })
}

/// Connects to a serving HSM of the cluster.
///
/// All connections from one address go to the same HSM while it serves, because session objects are
/// not replicated.
fn connect_to_hsm(
    core_handle: &Weak<Core>,
    folder: &Path,
    cluster: Option<&str>,
    peer: IpAddr,
) -> io::Result<UnixDatagram> {
    let core = core_handle.upgrade().ok_or(ErrorKind::NotConnected)?;
    let clusters = candidates(&core, cluster)?;
    let [cluster] = clusters.as_slice() else {
        return Err(ErrorKind::NotFound.into());
    };
    let is_serving = |id: &str| matches!(HsmRegistry::of(&core).state(id), Some(RunState::Serving));
    let hsms = cluster.hsms.iter().filter(|hsm| is_serving(&hsm.id));
    let mut ids: Vec<_> = hsms.map(|hsm| hsm.id.as_str()).collect();
    ids.sort_by_key(|id| rank(peer, id));
    let connected = ids.iter().find_map(|id| {
        let path = sockets::path(folder, &cluster.id, id);
        connect_to(&path).ok()
    });
    connected.ok_or_else(|| ErrorKind::ConnectionRefused.into())
}

/// Ranks an HSM for a client address by rendezvous hashing, so that adding or removing an HSM moves
/// only the clients of that HSM.
fn rank(peer: IpAddr, hsm: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    (peer, hsm).hash(&mut hasher);
    hasher.finish()
}

/// Returns the clusters with HSMs that a connection may be meant for.
///
/// Without a name, only the account that owns the oldest cluster is considered, so that a new
/// cluster of another account does not lock its clients out.
fn candidates(core: &Core, named: Option<&str>) -> io::Result<Vec<HsmClusterRecord>> {
    let stored = core
        .records
        .all_hsm_clusters()
        .map_err(|_| ErrorKind::Other)?;
    // The oldest cluster may be the damaged one, and its clients must not reach another account.
    if named.is_none() && stored.skipped > 0 {
        return Err(ErrorKind::Other.into());
    }
    let mut clusters = stored.without_versions().records;
    clusters
        .retain(|cluster| !cluster.hsms.is_empty() && named.is_none_or(|name| name == cluster.id));
    let oldest = clusters.iter().min_by_key(|cluster| cluster.created);
    let owner = oldest.map(|oldest| oldest.account);
    clusters.retain(|cluster| Some(cluster.account) == owner);
    Ok(clusters)
}

async fn forward_to_hsm(
    mut incoming: OwnedReadHalf,
    hsm: &UnixDatagram,
    awaits_reply: &watch::Sender<bool>,
) -> io::Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        let length = incoming.read(&mut buffer).await?;
        awaits_reply.send_replace(true);
        match buffer.get(..length) {
            Some([]) | None => return Ok(()),
            Some(data) => hsm.send(data).await?,
        };
    }
}

async fn forward_to_client(
    hsm: &UnixDatagram,
    mut outgoing: impl AsyncWrite + Unpin,
    awaits_reply: &watch::Sender<bool>,
) -> io::Result<()> {
    let mut message = vec![0; strongroom_key_protocol::frame::MESSAGE_LENGTH_MAX];
    loop {
        let length = hsm.recv(&mut message).await?;
        match message.get(..length) {
            Some([]) | None => return Ok(()),
            Some(data) => timeout(WRITE_TIMEOUT, outgoing.write_all(data)).await??,
        }
        awaits_reply.send_replace(false);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::Ipv4Addr;

    use super::*;

    #[tokio::test]
    async fn a_client_that_reads_no_reply_times_out() {
        let (hsm, relay) = UnixDatagram::pair().unwrap();
        let (outgoing, _client) = tokio::io::duplex(1);
        hsm.send(b"reply").await.unwrap();
        relay.readable().await.unwrap();
        tokio::time::pause();
        let awaits_reply = watch::Sender::new(true);
        let forwarding = forward_to_client(&relay, outgoing, &awaits_reply);
        let result = timeout(2 * WRITE_TIMEOUT, forwarding).await;
        assert_eq!(result.unwrap().unwrap_err().kind(), ErrorKind::TimedOut);
    }

    #[test]
    fn clients_are_spread_over_hsms_and_move_only_when_theirs_stops() {
        let hsms = ["hsm-a", "hsm-b", "hsm-c"];
        let first = |peer, among: &[&'static str]| {
            let peer = IpAddr::V4(Ipv4Addr::new(10, 0, 0, peer));
            among.iter().copied().min_by_key(|id| rank(peer, id))
        };
        let chosen: BTreeSet<_> = (0..50).map(|peer| first(peer, &hsms)).collect();
        assert_eq!(chosen.len(), hsms.len());
        for peer in 0..50 {
            let before = first(peer, &hsms);
            let after = first(peer, &["hsm-a", "hsm-c"]);
            assert!(before == after || before == Some("hsm-b"), "{peer}");
        }
    }
}

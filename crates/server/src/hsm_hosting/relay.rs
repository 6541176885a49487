//! Applications on other machines. What they and an HSM say to each other is passed on unread: the channel ends in the HSM. A
//! connection may begin with a line that names its cluster.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, TcpListener as StandardListener};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use rustix::net::sockopt::{set_socket_keepalive, set_tcp_keepidle};
use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType, connect, socket_with};
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::tcp::OwnedReadHalf;
use tokio::net::{TcpListener, TcpStream, UnixDatagram};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::sockets;
use crate::kms::Kms;
use crate::services::cloudhsm::records::HsmClusterRecord;
use crate::services::cloudhsm::registry::{Condition, HsmRegistry};

/// The most connections at one time: as many as an HSM has room for.
const CONNECTIONS_MAX: usize = 1024;
/// How long a connection may take to begin.
const BEGIN_TIME_MAX: Duration = Duration::from_secs(10);
/// How long a client may leave a reply unread.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
/// The idle time after which TCP probes whether the client's machine is still there.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(60);
/// What is passed on at a time: the longest TLS record, and a little more.
const PIECE_BYTES: usize = 18 * 1024;
/// The longest line that names a cluster.
const NAME_BYTES_MAX: usize = 64;
/// What TLS begins with (RFC 8446 §5.1): a handshake record.
const HANDSHAKE: u8 = 22;
/// The pause after a connection that could not be accepted.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Passes connections on until it is dropped.
pub(super) async fn run(
    open: Weak<Kms>,
    folder: PathBuf,
    listener: StandardListener,
) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            Some(_) = connections.join_next() => continue,
        };
        let Ok((stream, from)) = accepted else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        // Whoever comes when there are too many is cut off at once.
        let Ok(place) = Arc::clone(&places).try_acquire_owned() else {
            continue;
        };
        let (open, folder) = (open.clone(), folder.clone());
        connections.spawn(async move {
            // Who cannot be helped learns it by the end of the connection.
            let _ = serve(&open, &folder, stream, from.ip()).await;
            drop(place);
        });
    }
}

async fn serve(open: &Weak<Kms>, folder: &Path, stream: TcpStream, from: IpAddr) -> io::Result<()> {
    stream.set_nodelay(true)?;
    set_socket_keepalive(&stream, true)?;
    set_tcp_keepidle(&stream, KEEPALIVE_IDLE)?;
    let (mut incoming, outgoing) = stream.into_split();
    let begun = timeout(BEGIN_TIME_MAX, begin(&mut incoming)).await??;
    let hsm = connect_to_hsm(open, folder, begun.cluster.as_deref(), from)?;
    hsm.send(&begun.said).await?;
    tokio::select! {
        passed = pass_in(incoming, &hsm) => passed,
        passed = pass_out(&hsm, outgoing) => passed,
    }
}

/// How a connection began.
struct Begun {
    /// The cluster that it names.
    cluster: Option<String>,
    /// What is for the HSM.
    said: Vec<u8>,
}

async fn begin(incoming: &mut OwnedReadHalf) -> io::Result<Begun> {
    let mut name = Vec::new();
    loop {
        let byte = incoming.read_u8().await?;
        match byte {
            HANDSHAKE if name.is_empty() => {
                return Ok(Begun {
                    cluster: None,
                    said: vec![byte],
                });
            }
            b'\n' => break,
            _ if name.len() < NAME_BYTES_MAX => name.push(byte),
            _ => return Err(ErrorKind::InvalidData.into()),
        }
    }
    let cluster = String::from_utf8(name).map_err(|_| ErrorKind::InvalidData)?;
    Ok(Begun {
        cluster: Some(cluster),
        said: vec![incoming.read_u8().await?],
    })
}

/// A connection to one of the HSMs that answer applications. All from one machine go to the same while it does: session objects are
/// there alone.
fn connect_to_hsm(
    open: &Weak<Kms>,
    folder: &Path,
    cluster: Option<&str>,
    from: IpAddr,
) -> io::Result<UnixDatagram> {
    let kms = open.upgrade().ok_or(ErrorKind::NotConnected)?;
    let clusters = candidates(&kms, cluster)?;
    let [cluster] = clusters.as_slice() else {
        return Err(ErrorKind::NotFound.into());
    };
    let serves = |id: &str| {
        matches!(
            HsmRegistry::of(&kms).condition(id),
            Some(Condition::Serving)
        )
    };
    let hsms = cluster.hsms.iter().filter(|hsm| serves(&hsm.id));
    let mut ids: Vec<_> = hsms.map(|hsm| hsm.id.as_str()).collect();
    ids.sort_by_key(|id| rank(from, id));
    let connected = ids.iter().find_map(|id| {
        let path = sockets::path(folder, &cluster.id, id);
        connect_to(&path).ok()
    });
    connected.ok_or_else(|| ErrorKind::ConnectionRefused.into())
}

/// The place of an HSM among those that a machine may be sent to. It says nothing of the others, so that one that comes or goes moves
/// only who is with it.
fn rank(from: IpAddr, hsm: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    (from, hsm).hash(&mut hasher);
    hasher.finish()
}

/// Returns the clusters with HSMs that a connection may mean. One that names no cluster belongs to
/// the account with the oldest, so that another account's new cluster does not cut it off.
fn candidates(kms: &Kms, named: Option<&str>) -> io::Result<Vec<HsmClusterRecord>> {
    let stored = kms
        .records
        .all_hsm_clusters()
        .map_err(|_| ErrorKind::Other)?;
    let mut clusters: Vec<_> = stored.into_iter().map(|found| found.record).collect();
    clusters.retain(|one| !one.hsms.is_empty() && named.is_none_or(|name| name == one.id));
    let oldest = clusters.iter().min_by_key(|one| one.created);
    let owner = oldest.map(|oldest| oldest.account);
    clusters.retain(|one| Some(one.account) == owner);
    Ok(clusters)
}

fn connect_to(path: &Path) -> io::Result<UnixDatagram> {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let socket = socket_with(family, kind, flags, None)?;
    connect(&socket, &SocketAddrUnix::new(path)?)?;
    // A SOCK_SEQPACKET socket keeps messages apart as datagram sockets do, and tells of its end too.
    UnixDatagram::from_std(socket.into())
}

async fn pass_in(mut incoming: OwnedReadHalf, hsm: &UnixDatagram) -> io::Result<()> {
    let mut piece = vec![0; PIECE_BYTES];
    loop {
        let length = incoming.read(&mut piece).await?;
        match piece.get(..length) {
            Some([]) | None => return Ok(()),
            Some(said) => hsm.send(said).await?,
        };
    }
}

async fn pass_out(hsm: &UnixDatagram, mut outgoing: impl AsyncWrite + Unpin) -> io::Result<()> {
    let mut message = vec![0; strongroom_hsm_api::frame::MESSAGE_LENGTH_MAX];
    loop {
        let length = hsm.recv(&mut message).await?;
        match message.get(..length) {
            Some([]) | None => return Ok(()),
            Some(said) => timeout(WRITE_TIMEOUT, outgoing.write_all(said)).await??,
        }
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
        let passed = timeout(2 * WRITE_TIMEOUT, pass_out(&relay, outgoing)).await;
        assert_eq!(passed.unwrap().unwrap_err().kind(), ErrorKind::TimedOut);
    }

    #[test]
    fn machines_are_spread_and_move_only_when_their_hsm_ends() {
        let hsms = ["hsm-a", "hsm-b", "hsm-c"];
        let first = |from, among: &[&'static str]| {
            let from = IpAddr::V4(Ipv4Addr::new(10, 0, 0, from));
            among.iter().copied().min_by_key(|id| rank(from, id))
        };
        let chosen: BTreeSet<_> = (0..50).map(|from| first(from, &hsms)).collect();
        assert_eq!(chosen.len(), hsms.len());
        for from in 0..50 {
            let before = first(from, &hsms);
            let after = first(from, &["hsm-a", "hsm-c"]);
            assert!(before == after || before == Some("hsm-b"), "{from}");
        }
    }
}

//! etcd clusters that end with the test, even if it is killed.

use std::net::TcpListener;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};
use strongroom_store::{SharedError, SharedStore};
use strongroom_store_etcd::{Etcd, Options};
use tempfile::TempDir;

use crate::eventually;

/// Runs etcd until the test's end of the pipe closes.
const WATCHDOG: &str = "etcd \"$@\" & read -r _; kill -KILL 0";

pub(crate) struct Cluster {
    members: Vec<Child>,
    pub ports: Vec<Port>,
    folder: TempDir,
}

/// A port that other tests leave alone, by the convention of `conformance/support/pages.py`.
pub(crate) struct Port {
    pub number: u16,
    _reservation: UnixListener,
}

impl Cluster {
    /// Starts a cluster that accepts the largest transactions, and waits until every member works.
    pub(crate) async fn start(size: usize, flags: &[&str]) -> Self {
        let cluster = Self::spawn(size, "http", &[&["--max-txn-ops=512"], flags].concat());
        for member in 0..size {
            let etcd = cluster.client(&[member], "ready");
            eventually(async || etcd.confirm(&[]).await).await;
        }
        cluster
    }

    pub(crate) fn spawn(size: usize, scheme: &str, flags: &[&str]) -> Self {
        let mut cluster = Self {
            members: Vec::new(),
            ports: (0..size).map(|_| Port::reserve()).collect(),
            folder: tempfile::tempdir().unwrap(),
        };
        for _ in 0..size {
            cluster.spawn_next(scheme, flags);
        }
        cluster
    }

    /// Adds a member at a new address, and waits until it works.
    pub(crate) async fn grow(&mut self, flags: &[&str]) {
        let port = Port::reserve();
        let (name, peer) = (port.number.to_string(), peer_url(&port));
        self.control(0, &["member", "add", &name, "--peer-urls", &peer]);
        self.ports.push(port);
        let joining = ["--max-txn-ops=512", "--initial-cluster-state=existing"];
        self.spawn_next("http", &[&joining[..], flags].concat());
        let etcd = self.client(&[self.ports.len() - 1], "ready");
        eventually(async || etcd.confirm(&[]).await).await;
    }

    /// Removes the first member through the second.
    pub(crate) fn remove_first(&self) {
        let (list, peer) = (
            self.control(1, &["member", "list"]),
            peer_url(&self.ports[0]),
        );
        let line = list.lines().find(|line| line.contains(&peer)).unwrap();
        self.control(1, &["member", "remove", line.split(',').next().unwrap()]);
    }

    fn control(&self, member: usize, arguments: &[&str]) -> String {
        let endpoint = format!("--endpoints=127.0.0.1:{}", self.ports[member].number);
        let mut command = Command::new("etcdctl");
        command.args([endpoint.as_str(), "--command-timeout=60s"]);
        let output = command.args(arguments).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Starts the member of the first port that has none.
    fn spawn_next(&mut self, scheme: &str, flags: &[&str]) {
        let port = &self.ports[self.members.len()];
        let peers = self.ports.iter();
        let peers = peers.map(|one| format!("{}={}", one.number, peer_url(one)));
        let peers = peers.collect::<Vec<_>>().join(",");
        let client = format!("{scheme}://127.0.0.1:{}", port.number);
        let mut command = Command::new("sh");
        command.args(["-c", WATCHDOG, "sh", "--name", &port.number.to_string()]);
        command.args(["--listen-client-urls", &client]);
        command.args(["--advertise-client-urls", &client]);
        command.args(["--listen-peer-urls", &peer_url(port)]);
        command.args(["--initial-advertise-peer-urls", &peer_url(port)]);
        command.args(["--initial-cluster", &peers]).args(flags);
        command.current_dir(self.folder.path()).process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::null());
        self.members
            .push(command.stderr(Stdio::null()).spawn().unwrap());
    }

    /// A client of these members, which tries them in this order.
    pub(crate) fn client(&self, members: &[usize], prefix: &str) -> Etcd {
        let ports: Vec<&Port> = members.iter().map(|member| &self.ports[*member]).collect();
        client(&ports, prefix, &Options::default()).unwrap()
    }

    pub(crate) fn signal(&self, member: usize, signal: Signal) {
        kill_process_group(Pid::from_child(&self.members[member]), signal).unwrap();
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for member in &mut self.members {
            let _already_killed = kill_process_group(Pid::from_child(member), Signal::KILL);
            member.wait().unwrap();
        }
    }
}

impl Port {
    pub(crate) fn reserve() -> Self {
        let reserve = |number: u16| {
            let name = SocketAddr::from_abstract_name(format!("strongroom-test-port-{number}"));
            let _reservation = UnixListener::bind_addr(&name.ok()?).ok()?;
            TcpListener::bind(("127.0.0.1", number)).ok()?;
            Some(Self {
                number,
                _reservation,
            })
        };
        (20_000..30_000).rev().find_map(reserve).unwrap()
    }
}

/// A socket in the cluster's folder. Its name makes the cluster's ID unique.
fn peer_url(port: &Port) -> String {
    format!("unix://peer:{}", port.number)
}

pub(crate) fn client(
    ports: &[&Port],
    prefix: &str,
    options: &Options,
) -> Result<Etcd, SharedError> {
    let members = ports.iter().map(|one| format!("127.0.0.1:{}", one.number));
    let location = format!("etcd://{}/{prefix}", members.collect::<Vec<_>>().join(","));
    Etcd::new(&location.parse().unwrap(), options)
}

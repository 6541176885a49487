//! Unlocks per second, compared with Debian's Tang. As with clevis, each has a new connection.
//! Tang starts a process for each connection, and Strongroom writes an audit record.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use super::finding::{Finding, Goal};
use super::lab::{Lab, Other, free_address};
use super::load::{RATE, Run};
use super::symmetric::of_base;
use crate::run::output;
use crate::server::{empty, member};
use crate::{Outcome, tools};

const CONNECTIONS: usize = 8;
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(10);

const NEW_POINT: &str = r#"jose jwk gen -i '{"alg":"ECMR"}' | jose jwk pub -i-"#;
/// Creates the keys of Tang in the folder `$0`.
const NEW_KEYS: &str = r#"for alg in ECMR ES512; do
    jose jwk gen -i "{\"alg\":\"$alg\"}" -o "$0/$alg.jwk"
done"#;
/// Waits for the server at `$0`, and prints the thumbprint of its exchange key.
const THUMBPRINT: &str = r#"curl -fsS --noproxy '*' --retry 8 --retry-connrefused "$0/adv" |
    jose fmt -j- -g payload -y -o- | jose jwk use -i- -r -u deriveKey -o- | jose jwk thp -i- -a S256"#;

/// A server, and the request that it is sent.
struct Peer {
    name: &'static str,
    address: String,
    request: String,
    runs: Vec<Run>,
}

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    tools::install_for_disks()?;
    let address = free_address()?;
    let server = lab.start("disks", &["--disks", &address])?;
    let mut add = Command::new(lab.program("strongroom"));
    add.args(["disk", "add", "load", "--allow", "127.0.0.1", "--json"]);
    add.args(["--endpoint-url", &server.endpoint, "--region", "us-east-1"]);
    add.env("AWS_ACCESS_KEY_ID", "test");
    add.env("AWS_SECRET_ACCESS_KEY", "test");
    let added = output(add.env_remove("AWS_SESSION_TOKEN"))?;
    let url = member(&added, "url").ok_or("no machine was added")?;
    let mut ours = Peer::new("ours", address, &url)?;
    let (_tang, address) = start_tang(lab)?;
    let url = format!("http://{address}");
    let mut theirs = Peer::new("Tang", address, &url)?;

    let length = Duration::from_secs(lab.plan().seconds);
    for round in 0..lab.plan().rounds {
        let mut peers = [&mut ours, &mut theirs];
        if round % 2 == 1 {
            peers.reverse();
        }
        for peer in peers {
            let run = Run::new(&format!("{{\"{RATE}\":{}}}", peer.rate(length)?));
            lab.keep(peer.name, round, run.line());
            peer.runs.push(run);
        }
    }
    let what = format!("unlocks, {CONNECTIONS} connections: rate / Tang");
    let finding = of_base(what, &ours.runs, &theirs.runs, RATE, Goal::AtLeast(1.0))?;
    Ok(vec![finding])
}

/// socat starts `tangd` for each connection, as Debian's socket unit does.
fn start_tang(lab: &Lab) -> Outcome<(Other, String)> {
    let folder = lab.folder().join("tang");
    empty(&folder)?;
    output(Command::new("sh").args(["-ec", NEW_KEYS]).arg(&folder))?;
    let address = free_address()?;
    let (host, port) = address.split_once(':').ok_or("an address has no port")?;
    let mut socat = Command::new("socat");
    socat.arg(format!("TCP-LISTEN:{port},bind={host},backlog=128,fork"));
    socat.arg("EXEC:/usr/libexec/tangd .,nofork");
    let tang = Other::start(socat.current_dir(&folder), &folder.join("log"))?;
    Ok((tang, address))
}

impl Peer {
    fn new(name: &'static str, address: String, url: &str) -> Outcome<Self> {
        let point = output(Command::new("sh").args(["-ec", NEW_POINT]))?;
        let thumbprint = output(Command::new("sh").args(["-ec", THUMBPRINT, url]))?;
        let (_, path) = url.split_once(&address).ok_or("the URL has another host")?;
        let request = format!(
            "POST {path}/rec/{} HTTP/1.1\r\nHost: {address}\r\n\
             Content-Type: application/jwk+json\r\nContent-Length: {}\r\n\r\n{point}",
            thumbprint.trim(),
            point.len()
        );
        Ok(Self {
            name,
            address,
            request,
            runs: Vec::new(),
        })
    }

    /// Returns the unlocks per second. Fails if any request does.
    fn rate(&self, length: Duration) -> Outcome<f64> {
        let start = Instant::now();
        let client = || -> Outcome<u32> {
            let mut count = 0;
            while start.elapsed() < length {
                let unlocked = self.unlock();
                unlocked.map_err(|error| format!("{}: {error}", self.name))?;
                count += 1;
            }
            Ok(count)
        };
        let count = thread::scope(|scope| -> Outcome<u32> {
            let clients = [(); CONNECTIONS].map(|()| scope.spawn(client));
            let mut count = 0;
            for client in clients {
                count += client.join().map_err(|_| "a client panicked")??;
            }
            Ok(count)
        })?;
        Ok(f64::from(count) / start.elapsed().as_secs_f64())
    }

    fn unlock(&self) -> std::io::Result<()> {
        let mut stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(RESPONSE_TIME_MAX))?;
        stream.write_all(self.request.as_bytes())?;
        // Tang keeps the connection open, so the response ends with its JWK.
        let (mut response, mut buffer) = (Vec::new(), [0; 1024]);
        while !response.contains(&b'}') {
            let length = stream.read(&mut buffer)?;
            response.extend(buffer.iter().take(length).copied());
            if length == 0 {
                let response = String::from_utf8_lossy(&response);
                return Err(std::io::Error::other(format!("no point in {response:?}")));
            }
        }
        Ok(())
    }
}

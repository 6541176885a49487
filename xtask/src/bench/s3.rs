//! The gateway of S3: what encryption adds to sending an object, beside OpenSSL's and beside another store; small objects beside KMS;
//! memory; and how seldom KMS is asked.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

use super::finding::{Finding, Goal, median, shown};
use super::lab::{Lab, Other, Subject, Variant, free_address};
use super::load::{Load, RATE, Run};
use super::symmetric::of_base;
use super::tls::{certify, serve};
use crate::Outcome;
use crate::run::output;
use crate::server::{empty, member};
use crate::tools::install_seaweedfs;

const CONNECTIONS: u64 = 16;
/// What is sent while CPU is measured, and a file of that length.
const LONG_BYTES: u64 = 64 << 20;
/// The most that one request may bring.
const LONGEST_BYTES: u64 = 5 << 30;
const SMALL_BYTES: usize = 4 << 10;
/// Transfers at one time, to see what each takes.
const TRANSFERS: u64 = 64;
const TRANSFER_BYTES: u64 = 16 << 20;
/// What the gateway decrypts at one time.
const FRAME_BYTES: &str = "65536";
/// The access key that the other store is given.
const STORE_KEY: &str = "gateway";
const STORE_SECRET: &str = "only for measuring";
const CPU: &str = "cpu_seconds_per_gb";
const CPU_BEHIND: &str = "behind_cpu_seconds_per_gb";
/// A bucket that is encrypted with a key of KMS, once for all objects.
const RULE: &str = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm></ApplyServerSideEncryptionByDefault><BucketKeyEnabled>true</BucketKeyEnabled></Rule></ServerSideEncryptionConfiguration>";

/// Everything that the gateway is held to.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let folder = lab.folder().join("s3");
    empty(&folder)?;
    certify(&folder)?;
    let service = ["--service", "s3.amazonaws.com=s3.sock"];
    let server = Rc::new(lab.start("s3-server", &service)?);
    let place = Place {
        socket: lab.folder().join("s3-server/data/s3.sock"),
        folder,
    };
    let mut findings = encryption(lab, &place)?;
    findings.extend(memory(lab, &place)?);
    findings.extend(small(lab, &place, &server)?);
    findings.push(before_a_store(lab, &place)?);
    Ok(findings)
}

/// Where gateways are started, and the service that they ask.
struct Place {
    folder: PathBuf,
    socket: PathBuf,
}

impl Place {
    /// A gateway with the objects that `store` names.
    fn gateway(&self, lab: &Lab, name: &str, is_secure: bool, store: &[&str]) -> Outcome<Subject> {
        let address = free_address()?;
        let mut command = Command::new(lab.program("strongroom"));
        command.arg("s3").arg("--service").arg(&self.socket);
        command.args(["--listen", &address]).args(store);
        let mut arguments = Vec::new();
        let ca = self.folder.join("certificate.pem").display().to_string();
        if is_secure {
            command.arg("--certificate").arg(&ca);
            command.arg("--key").arg(self.folder.join("key.pem"));
            arguments.extend(["--ca", &ca]);
        }
        let log = self.folder.join(name).with_extension("log");
        let gateway = Other::start(command.current_dir(&self.folder), &log)?;
        let scheme = if is_secure { "https" } else { "http" };
        let subject = Subject::other(gateway, format!("{scheme}://{address}"), &arguments);
        await_listener(&address)?;
        Ok(subject)
    }
}

/// Waits until somebody listens.
fn await_listener(address: &str) -> Outcome<()> {
    wait_until(|| TcpStream::connect(address).is_ok())
        .ok_or_else(|| format!("nobody listens on {address}"))
}

/// Polls `condition`, and returns `None` if it stays false for a minute.
fn wait_until(condition: impl Fn() -> bool) -> Option<()> {
    const LOOKS_MAX: u32 = 600;
    const PAUSE: std::time::Duration = std::time::Duration::from_millis(100);
    for _ in 0..LOOKS_MAX {
        if condition() {
            return Some(());
        }
        std::thread::sleep(PAUSE);
    }
    None
}

/// Returns the whole response to a GET request, including its head.
fn get(address: &str, path: &str) -> Outcome<String> {
    let request = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    let mut response = String::new();
    TcpStream::connect(address)
        .and_then(|mut stream| {
            stream.write_all(request.as_bytes())?;
            stream.read_to_string(&mut response)
        })
        .map_err(|error| format!("{address}: {error}"))?;
    Ok(response)
}

/// Writes one object, or makes a bucket or its rule.
fn put(lab: &Lab, gateway: &Subject, path: &str, body: &str) -> Outcome<()> {
    let load = Load::new("put", 1).with("--object", path);
    let load = load.with("--body", body).with("--expect", "");
    let load = load.with("--calls", 1);
    load.prepare(&lab.program("strongroom-load"), gateway)
}

/// Moves objects, and tells what it took.
fn transfer(lab: &mut Lab, name: &str, subject: &Subject, more: &[&str]) -> Outcome<Run> {
    let mut command = Command::new(lab.program("strongroom-transfer"));
    command.args(["move", "--endpoint", &subject.endpoint]);
    command.args(&subject.arguments).args(more);
    for process in &subject.processes {
        command.args(["--process", &process.to_string()]);
    }
    let run = Run::new(&output(&mut command)?);
    lab.keep(name, 0, run.line());
    Ok(run)
}

/// CPU of an encrypted object on its way out, without that of a file, of what OpenSSL needs to decrypt as much.
fn encryption(lab: &mut Lab, place: &Place) -> Outcome<Vec<Finding>> {
    let gateway = place.gateway(lab, "cpu", false, &["--folder", "cpu"])?;
    put(lab, &gateway, "/long", "")?;
    let length = LONG_BYTES.to_string();
    let write = [
        "--path",
        "/long/a",
        "--connections",
        "1",
        "--write",
        &length,
    ];
    transfer(lab, "written", &gateway, &write)?;
    let plain = plain(lab, &place.folder)?;
    let seconds = lab.plan().seconds.to_string();
    let read = ["--path", "/long/a", "--seconds", &seconds];
    let (mut ratios, mut basis) = (Vec::new(), String::new());
    for _ in 0..lab.plan().rounds {
        let raw = openssl(&seconds)?;
        let sent = transfer(lab, "a file", &plain, &read)?.number(CPU)?;
        let opened = transfer(lab, "an object", &gateway, &read)?.number(CPU)?;
        ratios.push((opened - sent) / raw);
        let (opened, sent, raw) = (shown(opened), shown(sent), shown(raw));
        basis = format!("last round: {opened} - {sent} of {raw} s for a GB");
    }
    Ok(vec![Finding::new(
        "GET: CPU that encryption adds, of AES-256-GCM by OpenSSL",
        median(ratios).ok_or("nothing was run")?,
        Goal::AtMost(2.0),
        basis,
    )])
}

/// A server that sends a file of the same length as it is.
fn plain(lab: &Lab, folder: &Path) -> Outcome<Subject> {
    let file = folder.join("plain");
    let made = fs::File::create(&file).and_then(|file| file.set_len(0).map(|()| file));
    let written = made.and_then(|mut file| {
        let piece = vec![0x5a; 1 << 20];
        (0..LONG_BYTES >> 20).try_for_each(|_| file.write_all(&piece))
    });
    written.map_err(|error| format!("{}: {error}", file.display()))?;
    let log = folder.join("plain.log");
    let mut command = Command::new(lab.program("strongroom-transfer"));
    let server = Other::start(command.arg("serve").arg(&file), &log)?;
    for _ in 0..600 {
        let line = fs::read_to_string(&log).unwrap_or_default();
        if let Some(endpoint) = member(&line, "endpoint") {
            return Ok(Subject::other(server, endpoint, &[]));
        }
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
    Err("the file is not served".to_owned())
}

/// Seconds of CPU in which OpenSSL encrypts a GB, in pieces as long as frames. Decrypting takes it as long.
fn openssl(seconds: &str) -> Outcome<f64> {
    let mut command = Command::new("openssl");
    command.args(["speed", "-mr", "-evp", "aes-256-gcm"]);
    command.args(["-bytes", FRAME_BYTES, "-seconds", seconds]);
    let told = output(&mut command)?;
    let line = told.lines().find(|line| line.starts_with("+F:"));
    let rate = line.and_then(|line| line.rsplit(':').next()?.parse::<f64>().ok());
    rate.map(|rate| 1e9 / rate)
        .ok_or_else(|| format!("openssl tells no rate: {told}"))
}

/// Peaks of the gateway's memory.
fn memory(lab: &mut Lab, place: &Place) -> Outcome<Vec<Finding>> {
    let mut findings = Vec::new();
    let gateway = place.gateway(lab, "memory", false, &["--folder", "memory"])?;
    put(lab, &gateway, "/long", "")?;
    for (name, write) in [("PUT", true), ("GET", false)] {
        let mut peaks = Vec::new();
        for length in [LONG_BYTES, LONGEST_BYTES] {
            let (path, length) = (format!("/long/{length}"), length.to_string());
            let mut more = vec!["--path", &path, "--connections", "1"];
            if write {
                more.extend(["--write", &length]);
            }
            let run = transfer(lab, "memory of one", &gateway, &more)?;
            peaks.push(run.number("peak_kib")?);
        }
        if let [short, long] = peaks.as_slice() {
            findings.push(Finding::new(
                format!("{name} of 5 GiB: memory of one of 64 MiB"),
                long / short,
                Goal::AtMost(1.1),
                format!("{} of {} KiB", shown(*long), shown(*short)),
            ));
        }
    }
    drop(gateway);
    // Five gigabytes are of no use any more.
    empty(&place.folder.join("memory"))?;
    for (name, write) in [("PUT", true), ("GET", false)] {
        let gateway = place.gateway(lab, "transfers", false, &["--folder", "transfers"])?;
        put(lab, &gateway, "/long", "")?;
        let (count, length) = (TRANSFERS.to_string(), TRANSFER_BYTES.to_string());
        let mut more = vec!["--path", "/long/${number}", "--connections", &count];
        if write {
            more.extend(["--write", &length]);
        }
        let run = transfer(lab, "memory of many", &gateway, &more)?;
        let (peak, before) = (run.number("peak_kib")?, run.number("resident_kib")?);
        findings.push(Finding::new(
            format!("{name}: KiB of memory for each of {TRANSFERS} transfers"),
            (peak - before) / TRANSFERS as f64,
            Goal::AtMost(1024.0),
            format!("{} KiB, {} before", shown(peak), shown(before)),
        ));
    }
    Ok(findings)
}

/// Objects of 4 KiB under a bucket key, beside KMS's Encrypt; and how often KMS was asked for them.
fn small(lab: &mut Lab, place: &Place, server: &Rc<Subject>) -> Outcome<Vec<Finding>> {
    let gateway = place.gateway(lab, "small", true, &["--folder", "small"])?;
    put(lab, &gateway, "/small", "")?;
    put(lab, &gateway, "/small?encryption", RULE)?;
    let body = place.folder.join("body");
    fs::write(&body, "x".repeat(SMALL_BYTES))
        .map_err(|error| format!("{}: {error}", body.display()))?;
    let object = |name| Load::new(name, CONNECTIONS).with("--object", "/small/${number}");
    let write = object("PUT").with("--body", format!("@{}", body.display()));
    let write = write.with("--expect", "");
    // The service works for the gateway, and both share the processors.
    let mut both = gateway;
    both.processes.extend(&server.processes);
    let both = Rc::new(both);
    let asked = kms_calls(server)?;
    // Objects under a key of KMS go over TLS alone.
    let kms = Rc::new(serve(lab, &place.folder, "tls")?);
    let variants = [
        Variant::new("Encrypt", &kms, Load::new("Encrypt", CONNECTIONS)),
        Variant::new("PUT", &both, write),
        Variant::new("GET", &both, object("GET")),
    ];
    let series = lab.in_turns(&variants)?;
    let [encrypt, written, read] = series.as_slice() else {
        return Err("nothing was run".to_owned());
    };
    let mut findings = Vec::new();
    for (name, runs, goal) in [
        ("GET", read, Goal::AtLeast(0.5)),
        ("PUT", written, Goal::Nothing),
    ] {
        let what = format!("{name} of 4 KiB with a bucket key: rate of KMS's Encrypt");
        findings.push(of_base(what, runs, encrypt, RATE, goal)?);
    }
    let objects = written.iter().chain(read).map(|run| run.number("good"));
    let objects: f64 = objects.sum::<Outcome<f64>>()?;
    findings.push(Finding::new(
        "KMS calls of one requester with a bucket key",
        kms_calls(server)? - asked,
        Goal::AtMost(1.0),
        format!("{} objects written and read", shown(objects)),
    ));
    Ok(findings)
}

/// How often the server was asked to make or open data keys.
fn kms_calls(server: &Subject) -> Outcome<f64> {
    let address = server.metrics().ok_or("a server without metrics")?;
    let address = address.trim_start_matches("http://").trim_end_matches('/');
    let (address, _) = address.split_once('/').unwrap_or((address, ""));
    let told = get(address, "/metrics")?;
    let is_wanted = |line: &&str| {
        line.starts_with("strongroom_requests_total{")
            && ["\"GenerateDataKey\"", "\"Decrypt\""]
                .iter()
                .any(|name| line.contains(name))
    };
    let counts = told.lines().filter(is_wanted);
    let counts = counts.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok());
    Ok(counts.sum())
}

/// CPU of the gateway before SeaweedFS, of what that needs for the same objects.
fn before_a_store(lab: &mut Lab, place: &Place) -> Outcome<Finding> {
    let store = seaweedfs(&place.folder)?;
    let credentials = place.folder.join("credentials");
    let text = format!(
        "[default]\naws_access_key_id = {STORE_KEY}\naws_secret_access_key = {STORE_SECRET}\n"
    );
    private(&credentials, &text)?;
    let options = [
        "--store",
        &store.endpoint,
        "--store-credentials",
        "credentials",
    ];
    let gateway = place.gateway(lab, "before", false, &options)?;
    // The buckets of the service are those of all gateways.
    put(lab, &gateway, "/behind", "")?;
    let length = LONG_BYTES.to_string();
    let write = [
        "--path",
        "/behind/a",
        "--connections",
        "1",
        "--write",
        &length,
    ];
    transfer(lab, "written", &gateway, &write)?;
    let seconds = lab.plan().seconds.to_string();
    let behind: Vec<String> = store.processes.iter().map(ToString::to_string).collect();
    let mut read = vec!["--path", "/behind/a", "--seconds", &seconds];
    read.extend(behind.iter().flat_map(|id| ["--behind", id]));
    let (mut ratios, mut basis) = (Vec::new(), String::new());
    for _ in 0..lab.plan().rounds {
        let run = transfer(lab, "before a store", &gateway, &read)?;
        let (ours, theirs) = (run.number(CPU)?, run.number(CPU_BEHIND)?);
        ratios.push(ours / theirs);
        let (ours, theirs) = (shown(ours), shown(theirs));
        basis = format!("last round: {ours} of {theirs} s for a GB");
    }
    Ok(Finding::new(
        "GET before SeaweedFS: CPU of the store's own",
        median(ratios).ok_or("nothing was run")?,
        Goal::AtMost(2.0),
        basis,
    ))
}

fn private(path: &Path, text: &str) -> Outcome<()> {
    use std::os::unix::fs::OpenOptionsExt;
    let mut options = fs::OpenOptions::new();
    let file = options.write(true).create(true).truncate(true).mode(0o600);
    let written = file.open(path);
    let written = written.and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| format!("{}: {error}", path.display()))
}

/// Another store, as its package installs it.
fn seaweedfs(folder: &Path) -> Outcome<Subject> {
    let identities = format!(
        "{{\"identities\":[{{\"name\":\"{STORE_KEY}\",\"actions\":[\"Admin\"],\"credentials\":[{{\"accessKey\":\"{STORE_KEY}\",\"secretKey\":\"{STORE_SECRET}\"}}]}}]}}"
    );
    private(&folder.join("identities.json"), &identities)?;
    let storage = folder.join("storage");
    empty(&storage)?;
    let mut command = Command::new(install_seaweedfs()?.join("weed"));
    command.args(["server", "-ip=127.0.0.1", "-filer", "-s3", "-dir=storage"]);
    command.args(["-s3.config=identities.json", "-master.telemetry=false"]);
    command.arg("-s3.port.iceberg=0");
    command.args(["-volume.max=100", "-master.volumeSizeLimitMB=64"]);
    let (master, address) = (weed_address()?, weed_address()?);
    for (option, address) in [
        ("-master.port", &master),
        ("-volume.port", &weed_address()?),
        ("-filer.port", &weed_address()?),
        ("-s3.port", &address),
    ] {
        let (_, port) = address.rsplit_once(':').ok_or("no port")?;
        command.arg(format!("{option}={port}"));
    }
    let log = folder.join("weed.log");
    let server = Other::start(command.current_dir(folder), &log)?;
    await_listener(&address)?;
    // A new master pauses for 15 seconds after its first volume, and can fail writes meanwhile.
    let is_ok = |response: String| response.starts_with("HTTP/1.1 200 ");
    wait_until(|| get(&master, "/vol/grow?count=2").is_ok_and(is_ok))
        .ok_or_else(|| format!("SeaweedFS creates no volumes; see {}", log.display()))?;
    Ok(Subject::other(server, format!("http://{address}"), &[]))
}

/// A free address whose port leaves room for another one 10,000 above: SeaweedFS speaks gRPC there.
fn weed_address() -> Outcome<String> {
    const PORT_MAX: u16 = 55_535;
    loop {
        let address = free_address()?;
        let port = address
            .rsplit(':')
            .next()
            .and_then(|port| port.parse().ok());
        if port.is_some_and(|port: u16| port <= PORT_MAX) {
            return Ok(address);
        }
    }
}

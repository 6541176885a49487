//! Load on a KMS, or on any other server of HTTP/1.1, over loopback. Prints one JSON object; fails when a request did.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::disallowed_methods,
    reason = "a developers' tool that measures time itself"
)]

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use clap::Parser;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use strongroom_bench::drive::{Group, Window, drive};
use strongroom_bench::lists;
use strongroom_bench::operation::{Operation, Places, fill, operation};
use strongroom_bench::process::{Used, used, used_by_itself};
use strongroom_bench::report::{Costs, Figures, Report};
use strongroom_bench::request::{Call, PARAMETER_STORE, Prepared, SECRETS_MANAGER, Signer};
use strongroom_bench::set_up::{await_answer, call_each, calls, make_keys, time_each};
use strongroom_bench::stream::Endpoint;
use strongroom_bench::tally::Tally;
use strongroom_bench::{Outcome, fault};

const CONNECTIONS_MAX: usize = 4096;

/// Load on a KMS over loopback
#[derive(Parser)]
struct Arguments {
    /// http://HOST:PORT or https://HOST:PORT
    #[arg(long)]
    endpoint: String,
    /// The certificates that vouch for an https endpoint, in PEM
    #[arg(long)]
    ca: Option<PathBuf>,
    /// What is asked; a wrong name lists all
    #[arg(long, default_value = "Encrypt")]
    operation: String,
    /// Instead of a named operation's: the body, in which ${key}, ${text} and ${number} are replaced. Beginning with @, a file's
    #[arg(long, requires = "expect")]
    body: Option<String>,
    /// Instead of a named operation's: the CreateKey that makes its keys
    #[arg(long, requires = "body")]
    create: Option<String>,
    /// A member, or another text, that good replies hold
    #[arg(long)]
    expect: Option<String>,
    /// Instead of KMS: the service of the operation
    #[arg(long, requires = "body", value_parser = ["secretsmanager", "ssm"], conflicts_with_all = ["create", "path"])]
    service: Option<String>,
    /// Instead of a load: a list of secrets that is read to its end, again and again
    #[arg(long, conflicts_with = "body")]
    walk: Option<String>,
    /// Instead of a KMS: the path that the body is posted to, or that is read if there is none; not signed
    #[arg(long, requires = "expect")]
    path: Option<String>,
    /// A header to send with --path, as NAME: VALUE. Can be repeated
    #[arg(long, requires = "path")]
    header: Vec<String>,
    /// Instead of a KMS: the path of an XKS proxy's operation that the body is posted to
    #[arg(long, requires = "body", conflicts_with_all = ["create", "service", "path"])]
    xks: Option<String>,
    /// Instead of a KMS: the path of the S3 objects that the body is put to, in which ${number} is replaced
    #[arg(long, requires = "body", conflicts_with_all = ["create", "service", "path", "xks"])]
    put: Option<String>,
    /// Connections, each with one request under way
    #[arg(long, default_value_t = 16)]
    connections: usize,
    /// How long is counted
    #[arg(long, default_value_t = 3.0)]
    seconds: f64,
    /// How long before is not counted
    #[arg(long, default_value_t = 0.5)]
    warm_up: f64,
    /// Requests a second, whatever the server does: latency counts from when each was due
    #[arg(long)]
    rate: Option<f64>,
    /// Expect overload: accept throttled and unsent requests, and abandon those that remain at the end
    #[arg(long)]
    overload: bool,
    /// Threads of the load
    #[arg(long, default_value_t = 1)]
    threads: usize,
    /// Keys that requests are spread over
    #[arg(long, default_value_t = 1)]
    keys: usize,
    /// Where ids of keys are kept between runs: those that are missing are made
    #[arg(long)]
    keys_file: Option<PathBuf>,
    /// A key that is there, or is not needed
    #[arg(long, conflicts_with_all = ["keys", "keys_file"])]
    key: Option<String>,
    /// Different requests, sent in turn
    #[arg(long, default_value_t = 256)]
    prepared: usize,
    /// NAME=CONNECTIONS: another operation beside, or the first page of a list, on connections of its own. Again for more
    #[arg(long, value_parser = beside)]
    beside: Vec<(String, usize)>,
    /// A process of the server, whose CPU and memory is told. Again for more
    #[arg(long)]
    process: Vec<u32>,
    /// Make keys and nothing else
    #[arg(long, requires = "keys_file")]
    only_keys: bool,
    /// Make this many calls, each once, and measure nothing
    #[arg(long, conflicts_with = "only_keys")]
    calls: Option<usize>,
    /// Make the calls of --calls on --connections, and report their time and the load's own CPU time
    #[arg(long, requires = "calls")]
    timed: bool,
    /// Ask until the server answers, and tell when it did, in microseconds since the Unix epoch
    #[arg(long = "await", conflicts_with_all = ["calls", "only_keys", "keys"])]
    awaits: bool,
    #[arg(long, default_value = "test")]
    access_key: String,
    #[arg(long, default_value = "test")]
    secret_key: String,
    /// The token of temporary credentials
    #[arg(long, allow_hyphen_values = true)]
    session_token: Option<String>,
    #[arg(long, default_value = "us-east-1")]
    region: String,
}

fn beside(text: &str) -> Result<(String, usize), String> {
    let split = text.split_once('=');
    let (name, count) = split.ok_or("not NAME=CONNECTIONS")?;
    let count = count.parse().map_err(fault(count))?;
    Ok((name.to_owned(), count))
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match run(&arguments) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(reason) => {
            eprintln!("{reason}");
            ExitCode::FAILURE
        }
    }
}

/// Whether all requests were answered well.
fn run(arguments: &Arguments) -> Outcome<bool> {
    let endpoint = Endpoint::read(&arguments.endpoint, arguments.ca.as_deref())?;
    let signer = Signer {
        host: endpoint.host.clone(),
        access_key_id: arguments.access_key.clone(),
        secret_access_key: arguments.secret_key.clone(),
        session_token: arguments.session_token.clone(),
        region: arguments.region.clone(),
    };
    if let Some(name) = &arguments.walk {
        return walk(&endpoint, &signer, name, arguments.seconds);
    }
    let loads = loads(arguments, &endpoint, &signer)?;
    if arguments.only_keys {
        return Ok(true);
    }
    if arguments.calls.is_some() {
        let calls = loads.iter().flat_map(|load| load.calls.iter().cloned());
        let calls = Vec::from_iter(calls);
        if arguments.timed {
            return time(&endpoint, &signer, &calls, arguments.connections);
        }
        call_each(&endpoint, &signer, &calls)?;
        return Ok(true);
    }
    if arguments.awaits {
        let call = loads.first().and_then(|load| load.calls.first());
        return tell_answer(&endpoint, &signer, call.ok_or("nothing to ask")?);
    }
    let total: usize = loads.iter().map(|load| load.connections).sum();
    if !(1..=CONNECTIONS_MAX).contains(&total) {
        return Err(format!("1 to {CONNECTIONS_MAX} connections"));
    }
    let files = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: files.maximum,
        ..files
    };
    setrlimit(Resource::Nofile, raised).map_err(fault("raising the limit on open files"))?;
    let report = measure(arguments, &endpoint, &signer, &loads)?;
    let json = serde_json::to_string(&report).map_err(fault("the report"))?;
    println!("{json}");
    let is_good = match arguments.overload {
        true => report.main.good > 0 && report.main.errors_total == report.main.throttled,
        false => report.main.is_good(),
    };
    Ok(is_good
        && report
            .beside
            .iter()
            .all(|figures| figures.errors_total == 0))
}

/// What some connections of all threads do.
struct Load {
    name: String,
    calls: Vec<Call>,
    connections: usize,
    wanted: Vec<u8>,
    rate: Option<f64>,
}

fn loads(arguments: &Arguments, endpoint: &Endpoint, signer: &Signer) -> Outcome<Vec<Load>> {
    let mut loads = vec![main_load(arguments, endpoint, signer)?];
    for (name, connections) in &arguments.beside {
        if let Some(list) = lists::named(name) {
            loads.push(Load {
                name: name.clone(),
                calls: vec![list.first_page(arguments.key.as_deref().unwrap_or_default())],
                connections: *connections,
                wanted: Vec::new(),
                rate: list.rate,
            });
            continue;
        }
        let operation = operation(name)?;
        let keys = match operation.create {
            "" => Vec::new(),
            _ => make_keys(endpoint, signer, &operation, 1)?,
        };
        loads.push(Load {
            name: name.clone(),
            calls: calls(endpoint, signer, &operation, &keys, arguments.prepared)?,
            connections: *connections,
            wanted: operation.member.as_bytes().to_vec(),
            rate: None,
        });
    }
    Ok(loads)
}

fn main_load(arguments: &Arguments, endpoint: &Endpoint, signer: &Signer) -> Outcome<Load> {
    let body = arguments.body.as_deref().map(read_body).transpose()?;
    let load = |calls, wanted: &str| Load {
        name: arguments.operation.clone(),
        calls,
        connections: arguments.connections,
        wanted: wanted.as_bytes().to_vec(),
        rate: arguments.rate,
    };
    let expect = arguments.expect.as_deref().unwrap_or_default();
    if let Some(path) = &arguments.path {
        let body = body.unwrap_or_default();
        let call = Call::Raw(path.clone(), arguments.header.clone(), body);
        return Ok(load(vec![call], expect));
    }
    if let (Some(path), Some(body)) = (&arguments.xks, &body) {
        return Ok(load(vec![Call::Xks(path.clone(), body.clone())], expect));
    }
    if let (Some(path), Some(body)) = (&arguments.put, &body) {
        let calls = (0..arguments.calls.unwrap_or(arguments.prepared)).map(|number| {
            let (key, first) = ("", "");
            let places = Places { key, number, first };
            Call::Put(fill(path, places), fill(body, places))
        });
        return Ok(load(calls.collect(), expect));
    }
    if let (Some(service), Some(body)) = (&arguments.service, &body) {
        let api = [PARAMETER_STORE, SECRETS_MANAGER]
            .into_iter()
            .find(|api| api.service == service)
            .ok_or("no such service")?;
        let calls = (0..arguments.calls.unwrap_or(arguments.prepared)).map(|number| {
            let (key, first) = ("", "");
            let body = fill(body, Places { key, number, first });
            Call::Aws(api, arguments.operation.clone(), body)
        });
        return Ok(load(calls.collect(), expect));
    }
    let operation = match &body {
        Some(body) => Operation {
            name: &arguments.operation,
            action: &arguments.operation,
            create: arguments.create.as_deref().unwrap_or_default(),
            first: None,
            body,
            member: expect,
        },
        None => operation(&arguments.operation)?,
    };
    let keys = keys(arguments, endpoint, signer, &operation)?;
    if arguments.only_keys {
        return Ok(load(Vec::new(), ""));
    }
    let count = arguments.calls.unwrap_or(arguments.prepared);
    let calls = calls(endpoint, signer, &operation, &keys, count)?;
    Ok(load(calls, operation.member))
}

/// Prints the mean time of reading all pages of a list. The first pass fills caches and is not counted.
fn walk(endpoint: &Endpoint, signer: &Signer, name: &str, seconds: f64) -> Outcome<bool> {
    let found = lists::SECRET_LISTS.iter().find(|(known, _)| *known == name);
    let (_, list) = found.ok_or_else(|| format!("{name}: no such list"))?;
    list.walk(endpoint, signer, "")?;
    let (mut count, mut total) = (0_u32, Duration::ZERO);
    while count == 0 || total.as_secs_f64() < seconds {
        total += list.walk(endpoint, signer, "")?;
        count += 1;
    }
    let micros = (total / count).as_micros();
    println!("{{\"errors_total\":0,\"good\":{count},\"walk_us\":{micros}}}");
    Ok(true)
}

fn time(endpoint: &Endpoint, signer: &Signer, calls: &[Call], connections: usize) -> Outcome<bool> {
    if !(1..=CONNECTIONS_MAX).contains(&connections) {
        return Err(format!("1 to {CONNECTIONS_MAX} connections"));
    }
    let before = used_by_itself()?.cpu_micros;
    let micros = time_each(endpoint, signer, calls, connections)?.as_micros();
    let cpu = used_by_itself()?.cpu_micros.saturating_sub(before);
    println!("{{\"calls_us\":{micros},\"own_cpu_us\":{cpu}}}");
    Ok(true)
}

fn tell_answer(endpoint: &Endpoint, signer: &Signer, call: &Call) -> Outcome<bool> {
    let answered = await_answer(endpoint, signer, call)?;
    let since = answered.duration_since(SystemTime::UNIX_EPOCH);
    let micros = since.map_err(fault("the clock"))?.as_micros();
    println!("{{\"answered_at_us\":{micros}}}");
    Ok(true)
}

fn read_body(text: &str) -> Outcome<String> {
    match text.strip_prefix('@') {
        Some(path) => fs::read_to_string(path).map_err(fault(path)),
        None => Ok(text.to_owned()),
    }
}

fn keys(
    arguments: &Arguments,
    endpoint: &Endpoint,
    signer: &Signer,
    operation: &Operation<'_>,
) -> Outcome<Vec<String>> {
    if let Some(key) = &arguments.key {
        return Ok(vec![key.clone()]);
    }
    if operation.create.is_empty() && arguments.keys_file.is_none() {
        return Ok(Vec::new());
    }
    let known = arguments.keys_file.as_ref().filter(|path| path.exists());
    let known = known
        .map(|path| fs::read_to_string(path).map_err(fault(path.display())))
        .transpose()?
        .unwrap_or_default();
    let mut keys: Vec<String> = known.lines().map(str::to_owned).collect();
    let missing = arguments.keys.saturating_sub(keys.len());
    if missing > 0 && operation.create.is_empty() {
        return Err(format!("{missing} keys are missing"));
    }
    keys.extend(make_keys(endpoint, signer, operation, missing)?);
    if let Some(path) = &arguments.keys_file {
        fs::write(path, keys.join("\n")).map_err(fault(path.display()))?;
    }
    keys.truncate(arguments.keys);
    Ok(keys)
}

fn measure(
    arguments: &Arguments,
    endpoint: &Endpoint,
    signer: &Signer,
    loads: &[Load],
) -> Outcome<Report> {
    let threads = arguments.threads.max(1);
    let shares = (0..threads).map(|thread| share(loads, signer, thread, threads));
    let shares = shares.collect::<Outcome<Vec<_>>>()?;
    let warm_up = Duration::try_from_secs_f64(arguments.warm_up).map_err(fault("--warm-up"))?;
    let length = Duration::try_from_secs_f64(arguments.seconds).map_err(fault("--seconds"))?;
    let opens = Instant::now() + warm_up;
    let window = Window {
        opens,
        closes: opens + length,
        is_overload: arguments.overload,
    };
    let (tallies, costs) = thread::scope(|scope| {
        let workers = shares
            .into_iter()
            .map(|groups| scope.spawn(move || drive(endpoint, signer, groups, window)));
        let workers: Vec<_> = workers.collect();
        let costs = costs(&arguments.process, window);
        let ended = workers.into_iter().map(|worker| {
            let ended = worker.join();
            ended.unwrap_or_else(|_| Err("a thread of the load ended".to_owned()))
        });
        (ended.collect::<Outcome<Vec<_>>>(), costs)
    });
    let tallies = tallies?;
    let seconds = length.as_secs_f64();
    let figures = loads.iter().enumerate().map(|(index, load)| {
        let mut sum = Tally::default();
        for thread in &tallies {
            if let Some(tally) = thread.get(index) {
                sum.add(tally);
            }
        }
        Figures::new(&load.name, load.connections, seconds, &sum)
    });
    Report::new(figures.collect(), costs?).ok_or_else(|| "nothing to do".to_owned())
}

/// What one of the threads does of all loads.
fn share(loads: &[Load], signer: &Signer, thread: usize, threads: usize) -> Outcome<Vec<Group>> {
    let groups = loads.iter().map(|load| {
        let calls = load.calls.iter().skip(thread).step_by(threads);
        let calls: Vec<_> = match load.calls.len() < threads {
            true => load.calls.iter().collect(),
            false => calls.collect(),
        };
        let requests = calls
            .into_iter()
            .map(|call| Prepared::new(signer, call.clone()));
        let interval = load.rate.map(|rate| {
            let share = 1.0 / rate * f64::from(u32::try_from(threads).unwrap_or(u32::MAX));
            Duration::try_from_secs_f64(share).map_err(fault("--rate"))
        });
        Ok(Group {
            requests: requests.collect::<Outcome<Vec<_>>>()?,
            connections: load.connections / threads
                + usize::from(thread < load.connections % threads),
            wanted: load.wanted.clone(),
            interval: interval.transpose()?,
        })
    });
    groups.collect()
}

/// What the load and the server use while the window is open.
fn costs(processes: &[u32], window: Window) -> Outcome<Costs> {
    let now = || -> Outcome<(Used, Used)> { Ok((used_by_itself()?, used(processes)?)) };
    wait_until(window.opens);
    let (own, server) = now()?;
    wait_until(window.closes);
    let (own_after, server_after) = now()?;
    Ok(Costs {
        own_cpu_micros: own_after.cpu_micros.saturating_sub(own.cpu_micros),
        server_cpu_micros: server_after.cpu_micros.saturating_sub(server.cpu_micros),
        server: server_after,
    })
}

fn wait_until(time: Instant) {
    thread::sleep(time.saturating_duration_since(Instant::now()));
}

//! Fills two servers, one with ten times as much as the other, and measures in turns how long each takes for every list, and to create
//! users. Prints a JSON object with a key that has grants, then one for each run: the smaller server's, then the larger one's. Times
//! are microseconds.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a developers' tool"
)]

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use serde_json::{Map, Value, json};
use strongroom_bench::Outcome;
use strongroom_bench::lists::{Amount, LISTS, List, create_user, fill};
use strongroom_bench::request::Signer;
use strongroom_bench::stream::Endpoint;

/// How much more the larger server has.
const TIMES: usize = 10;
/// The number of users that each round creates.
const NEW_USERS: usize = 20;

/// Lists of two servers, one with ten times as much as the other
#[derive(Parser)]
struct Arguments {
    /// http://HOST:PORT of an empty server
    #[arg(long)]
    small: String,
    /// http://HOST:PORT of another
    #[arg(long)]
    large: String,
    /// Users of the smaller one
    #[arg(long, default_value_t = 100)]
    users: usize,
    /// Keys of the smaller one, each with an alias
    #[arg(long, default_value_t = 100)]
    keys: usize,
    /// Grants of one key of the smaller one
    #[arg(long, default_value_t = 100)]
    grants: usize,
    /// How often each is measured
    #[arg(long, default_value_t = 5)]
    rounds: usize,
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            eprintln!("{reason}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &Arguments) -> Outcome<()> {
    let amount = Amount {
        users: arguments.users,
        keys: arguments.keys,
        grants: arguments.grants,
    };
    let small = Filled::new(&arguments.small, amount)?;
    let large = Filled::new(&arguments.large, amount.times(TIMES))?;
    println!("{}", json!({ "key": large.key }));
    // What is read for the first time takes longer: that round does not count.
    for round in 0..=arguments.rounds {
        let measured = measure([&small, &large], round)?.map(Value::Object);
        for figures in measured.iter().filter(|_| round > 0) {
            println!("{figures}");
        }
    }
    Ok(())
}

/// Alternates between the servers at every step, because the speed of a shared machine varies.
fn measure(servers: [&Filled; 2], round: usize) -> Outcome<[Map<String, Value>; 2]> {
    let mut figures = [Map::new(), Map::new()];
    for list in LISTS {
        for (server, figures) in servers.iter().zip(&mut figures) {
            figures.insert(list.name.to_owned(), micros(server.walk(list)?));
        }
    }
    let (start, mut times) = (format!("round-{round}"), [Duration::ZERO; 2]);
    for number in 0..NEW_USERS {
        for (server, time) in servers.iter().zip(&mut times) {
            *time += create_user(&server.endpoint, &server.signer, &start, number)?;
        }
    }
    for (figures, time) in figures.iter_mut().zip(times) {
        figures.insert("CreateUser".to_owned(), micros(time));
    }
    Ok(figures)
}

/// A server that has something to list.
struct Filled {
    endpoint: Endpoint,
    signer: Signer,
    /// A key with grants.
    key: String,
}

impl Filled {
    fn new(url: &str, amount: Amount) -> Outcome<Self> {
        let endpoint = Endpoint::read(url, None)?;
        let signer = Signer {
            host: endpoint.host.clone(),
            access_key_id: "test".to_owned(),
            secret_access_key: "test".to_owned(),
            session_token: None,
            region: "us-east-1".to_owned(),
        };
        let key = fill(&endpoint, &signer, amount)?;
        Ok(Self {
            endpoint,
            signer,
            key,
        })
    }

    fn walk(&self, list: &List) -> Outcome<Duration> {
        // A lookup first reads the records that are new since the last one. The other lists
        // have just written ten times as many on the larger server.
        if list.name == "LookupEvents" {
            list.walk(&self.endpoint, &self.signer, &self.key)?;
        }
        list.walk(&self.endpoint, &self.signer, &self.key)
    }
}

fn micros(time: Duration) -> Value {
    json!(time.as_secs_f64() * 1e6)
}

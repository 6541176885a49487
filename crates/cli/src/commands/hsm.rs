//! `strongroom hsm [CHANNELS [ROLE [--require-secret-memory]]]`: a key process, on the socket that is its standard input and those that come through
//! it. Its role is `keys`, the KMS's, or `partition`, an HSM for applications.

use std::error::Error;
use std::fmt::Display;
use std::num::ParseIntError;
use std::os::fd::AsFd;
use std::process::ExitCode;
use std::sync::OnceLock;

use strongroom_hsm::process::HsmProcess;
use strongroom_key_process::arena::Heap;
use strongroom_key_process::channels::Channels;
use strongroom_key_process::process::{self, Start};
use strongroom_key_process::serve::Server;
use strongroom_key_protocol::launch::{REQUIRE_SECRET_MEMORY, SecretMemory};

use crate::{output, supervision};

/// Standard input, for as long as the process lives.
static CHANNEL: OnceLock<std::io::Stdin> = OnceLock::new();

pub(crate) fn run(heap: &'static Heap) -> ExitCode {
    if let Err(error) = supervision::leave_signals_to_parent() {
        return failed(&error);
    }
    let first = CHANNEL.get_or_init(std::io::stdin).as_fd();
    let count = match channel_count() {
        Ok(count) => count,
        Err(error) => return failed(&error),
    };
    let channels = match Channels::receive(first, count) {
        Ok(channels) => channels,
        Err(error) => return failed(&error),
    };
    let secret_memory = match std::env::args().nth(4).as_deref() {
        None => SecretMemory::Preferred,
        Some(REQUIRE_SECRET_MEMORY) => SecretMemory::Required,
        Some(_) => return failed(&"unknown option"),
    };
    let start = Start {
        heap,
        channels,
        secret_memory,
    };
    let ended = match std::env::args().nth(3).as_deref() {
        None | Some("keys") => process::run::<Server<'static>>(start),
        Some("partition") => process::run::<HsmProcess>(start),
        Some(_) => return failed(&"unknown role"),
    };
    let Err(error) = ended;
    match error.source() {
        Some(cause) => report(&format_args!("{error}: {cause}")),
        None => report(&error),
    }
    error.exit_status().into()
}

/// How many sockets the service has for it; one when it does not say.
fn channel_count() -> Result<usize, ParseIntError> {
    std::env::args().nth(2).map_or(Ok(1), |count| count.parse())
}

fn failed(error: &dyn Display) -> ExitCode {
    report(error);
    ExitCode::FAILURE
}

fn report(error: &dyn Display) {
    let process = match std::env::args().nth(3).as_deref() {
        Some("partition") => "an HSM",
        _ => "the key process",
    };
    output::note(&format!("strongroom: {process} cannot start: {error}"));
}

//! Times a PKCS#11 module as applications use it: one thread, keys that last. It also holds it against another process that does
//! nothing but the operation behind a bare socket, the least that an HSM in a process of its own can cost.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::disallowed_methods,
    reason = "a developers' tool that measures time itself"
)]

use std::error::Error;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use clap::{Args, Parser, Subcommand, ValueEnum};
use cryptoki::context::{CInitializeArgs, CInitializeFlags, Pkcs11};
use cryptoki::mechanism::Mechanism;
use cryptoki::mechanism::aead::GcmParams;
use cryptoki::object::{Attribute, ObjectHandle};
use cryptoki::session::{Session, UserType};
use cryptoki::types::AuthPin;
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, recv, send, socketpair,
};
use serde::Serialize;
use strongroom_crypto::signature::{
    Curve, EcKeyPair, Hash, Input, RsaKeyPair, RsaKeySize, RsaPadding,
};

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// The data of each operation.
const DATA: [u8; 1024] = [7; 1024];
/// What GCM of these data takes in a message, about.
const MESSAGE_BYTES: usize = 1100;
const P256: &[u8] = &[6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7];
/// How long each of two that are compared has its turn.
const TURN: Duration = Duration::from_millis(20);
/// How many make keys at the same time.
const CALLERS: usize = 16;

/// What PKCS#11 modules cost
#[derive(Parser)]
struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Makes the keys that are used
    Prepare {
        module: PathBuf,
        #[arg(long)]
        pin: String,
        /// How many other keys lie beside them
        #[arg(long, default_value_t = 1000)]
        objects: u32,
    },
    /// Makes more keys, by many callers at one time
    Fill {
        module: PathBuf,
        #[arg(long)]
        pin: String,
        #[arg(long)]
        objects: u32,
    },
    /// Times each operation
    Module(Timing),
    /// Encrypts all the time, and tells how often, and how long it took at most
    Steady(Timing),
    /// Counts the operations of many threads that use one key, as KMS callers would
    Rate {
        #[command(flatten)]
        timing: Timing,
        #[arg(long, value_parser = ["aes", "p256", "rsa2048"])]
        key: String,
        #[arg(long)]
        callers: usize,
    },
    /// Times what operations take more than in a process that does only them, in turns
    Beside(Timing),
    /// Sends back what comes from its standard input, a socket
    Echo { work: Work },
}

/// What is timed, and for how long.
#[derive(Args)]
struct Timing {
    module: PathBuf,
    #[arg(long)]
    pin: String,
    /// For each operation
    #[arg(long, default_value_t = 0.5)]
    seconds: f64,
}

impl Timing {
    fn length(&self) -> Outcome<Duration> {
        Ok(Duration::try_from_secs_f64(self.seconds)?)
    }
}

/// What is done with a message before it is sent back.
#[derive(Clone, Copy, ValueEnum)]
enum Work {
    Nothing,
    P256,
    Rsa2048,
}

/// Medians in microseconds.
#[derive(Serialize)]
struct Timed {
    gcm_us: f64,
    hmac_us: f64,
    p256_us: f64,
    rsa2048_us: f64,
    find_us: f64,
    generate_us: f64,
    generated_per_second: f64,
}

#[derive(Serialize)]
struct Steady {
    per_second: f64,
    longest_ms: f64,
}

#[derive(Serialize)]
struct Rate {
    good_per_second: f64,
}

#[derive(Serialize)]
struct Beside {
    gcm_more_us: f64,
    gcm_bare_us: f64,
    p256_more_us: f64,
    p256_bare_us: f64,
    rsa2048_more_us: f64,
    rsa2048_bare_us: f64,
}

fn main() -> ExitCode {
    match run(Arguments::parse().what) {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            eprintln!("{reason}");
            ExitCode::FAILURE
        }
    }
}

fn run(what: What) -> Outcome<()> {
    let line = match what {
        What::Prepare {
            module,
            pin,
            objects,
        } => return prepare(&open(&module, pin)?.1, objects),
        What::Fill {
            module,
            pin,
            objects,
        } => return fill(&open(&module, pin)?.0, objects),
        What::Module(timing) => serde_json::to_string(&time(timing)?)?,
        What::Steady(timing) => serde_json::to_string(&steady(timing)?)?,
        What::Rate {
            timing,
            key,
            callers,
        } => serde_json::to_string(&rate(timing, &key, callers)?)?,
        What::Beside(timing) => serde_json::to_string(&beside(timing)?)?,
        What::Echo { work } => return echo(work),
    };
    println!("{line}");
    Ok(())
}

fn open(module: &Path, pin: String) -> Outcome<(Pkcs11, Session)> {
    let module = Pkcs11::new(module)?;
    module.initialize(CInitializeArgs::new(CInitializeFlags::OS_LOCKING_OK))?;
    let session = open_session(&module)?;
    session.login(UserType::User, Some(&AuthPin::from(pin)))?;
    Ok((module, session))
}

fn open_session(module: &Pkcs11) -> Outcome<Session> {
    let slots = module.get_slots_with_token()?;
    let slot = slots.first().ok_or("no token")?;
    Ok(module.open_rw_session(*slot)?)
}

fn lasting(label: &str) -> Vec<Attribute> {
    vec![
        Attribute::Token(true),
        Attribute::Private(true),
        Attribute::Label(label.into()),
    ]
}

fn prepare(session: &Session, objects: u32) -> Outcome<()> {
    let with = |label: &str, more: &[Attribute]| [lasting(label).as_slice(), more].concat();
    let length = Attribute::ValueLen(32.into());
    let aes = with("aes", &[length.clone(), Attribute::Encrypt(true)]);
    session.generate_key(&Mechanism::AesKeyGen, &aes)?;
    let hmac = with("hmac", &[length.clone(), Attribute::Sign(true)]);
    session.generate_key(&Mechanism::GenericSecretKeyGen, &hmac)?;
    let (ec, rsa) = (
        [Attribute::Token(true), Attribute::EcParams(P256.to_vec())],
        [
            Attribute::Token(true),
            Attribute::ModulusBits(2048.into()),
            Attribute::PublicExponent(vec![1, 0, 1]),
        ],
    );
    let signs = Attribute::Sign(true);
    let private = with("p256", std::slice::from_ref(&signs));
    session.generate_key_pair(&Mechanism::EccKeyPairGen, &ec, &private)?;
    let private = with("rsa2048", &[signs]);
    session.generate_key_pair(&Mechanism::RsaPkcsKeyPairGen, &rsa, &private)?;
    for number in 0..objects {
        let other = with(&format!("other-{number}"), std::slice::from_ref(&length));
        session.generate_key(&Mechanism::AesKeyGen, &other)?;
    }
    Ok(())
}

fn fill(module: &Pkcs11, objects: u32) -> Outcome<()> {
    let left = AtomicU32::new(objects);
    let work = || -> Outcome<()> {
        let session = open_session(module)?;
        let next = |left: u32| left.checked_sub(1);
        while let Ok(number) = left.try_update(Ordering::Relaxed, Ordering::Relaxed, next) {
            let label = lasting(&format!("more-{number}"));
            let template = [label.as_slice(), &[Attribute::ValueLen(32.into())]].concat();
            session.generate_key(&Mechanism::AesKeyGen, &template)?;
        }
        Ok(())
    };
    thread::scope(|scope| {
        let callers: Vec<_> = (0..CALLERS).map(|_| scope.spawn(work)).collect();
        let mut done = callers.into_iter().map(thread::ScopedJoinHandle::join);
        done.try_for_each(|done| done.map_err(|_| "a caller panicked")?)
    })
}

fn time(timing: Timing) -> Outcome<Timed> {
    let length = timing.length()?;
    let (module, session) = open(&timing.module, timing.pin)?;
    let key = |label: &str| find(&session, label);
    let (aes, hmac, p256, rsa) = (key("aes")?, key("hmac")?, key("p256")?, key("rsa2048")?);
    Ok(Timed {
        gcm_us: median(length, || encrypt(&session, aes))?,
        hmac_us: median(length, || {
            session.sign(&Mechanism::Sha256Hmac, hmac, &DATA)?;
            Ok(())
        })?,
        p256_us: median(length, || {
            session.sign(&Mechanism::Ecdsa, p256, &[5; 32])?;
            Ok(())
        })?,
        rsa2048_us: median(length, || {
            session.sign(&Mechanism::Sha256RsaPkcs, rsa, &DATA)?;
            Ok(())
        })?,
        find_us: median(length, || key("aes").map(drop))?,
        generate_us: median(length, || generate(&session))?,
        generated_per_second: at_once(&module, CALLERS, length, generate)?,
    })
}

fn find(session: &Session, label: &str) -> Outcome<ObjectHandle> {
    let found = session.find_objects(&lasting(label))?;
    Ok(*found.first().ok_or("nothing is prepared")?)
}

fn encrypt(session: &Session, key: ObjectHandle) -> Outcome<()> {
    let mut iv = [3; 12];
    let how = Mechanism::AesGcm(GcmParams::new(&mut iv, &[], 128.into())?);
    session.encrypt(&how, key, &DATA)?;
    Ok(())
}

fn steady(timing: Timing) -> Outcome<Steady> {
    let length = timing.length()?;
    let (_module, session) = open(&timing.module, timing.pin)?;
    let key = find(&session, "aes")?;
    let (begun, mut count, mut longest) = (Instant::now(), 0_u32, Duration::ZERO);
    while begun.elapsed() < length {
        let start = Instant::now();
        encrypt(&session, key)?;
        longest = longest.max(start.elapsed());
        count += 1;
    }
    Ok(Steady {
        per_second: f64::from(count) / begun.elapsed().as_secs_f64(),
        longest_ms: longest.as_secs_f64() * 1e3,
    })
}

/// Encrypts or signs 64 bytes, the size that `strongroom-load` sends.
fn rate(timing: Timing, label: &str, callers: usize) -> Outcome<Rate> {
    const MESSAGE: [u8; 64] = [7; 64];
    let length = timing.length()?;
    let (module, session) = open(&timing.module, timing.pin)?;
    let key = find(&session, label)?;
    let good_per_second = at_once(&module, callers, length, |session| {
        match label {
            "aes" => {
                let mut iv = [3; 12];
                let gcm = GcmParams::new(&mut iv, &[], 128.into())?;
                session.encrypt(&Mechanism::AesGcm(gcm), key, &MESSAGE)?
            }
            "p256" => session.sign(&Mechanism::Ecdsa, key, &[5; 32])?,
            _ => session.sign(&Mechanism::Sha256RsaPkcs, key, &MESSAGE)?,
        };
        Ok(())
    })?;
    Ok(Rate { good_per_second })
}

/// Makes a key and ends it: the token is as full as before. Two changes that last.
fn generate(session: &Session) -> Outcome<()> {
    let template = [lasting("new").as_slice(), &[Attribute::ValueLen(32.into())]].concat();
    let key = session.generate_key(&Mechanism::AesKeyGen, &template)?;
    Ok(session.destroy_object(key)?)
}

/// How often `callers` threads, each with a session, run `operation` in a second.
fn at_once(
    module: &Pkcs11,
    callers: usize,
    length: Duration,
    operation: impl Fn(&Session) -> Outcome<()> + Sync,
) -> Outcome<f64> {
    let begun = Instant::now();
    let work = || -> Outcome<u32> {
        let session = open_session(module)?;
        let mut made = 0;
        while begun.elapsed() < length {
            operation(&session)?;
            made += 1;
        }
        Ok(made)
    };
    let made = thread::scope(|scope| -> Outcome<u32> {
        let callers: Vec<_> = (0..callers).map(|_| scope.spawn(work)).collect();
        let made = callers.into_iter().map(|caller| {
            let done = caller.join();
            done.map_err(|_| "a caller panicked")?
        });
        made.sum()
    })?;
    Ok(f64::from(made) / begun.elapsed().as_secs_f64())
}

/// The median time of `work`, in microseconds.
fn median(length: Duration, mut work: impl FnMut() -> Outcome<()>) -> Outcome<f64> {
    let mut times = Vec::new();
    let begun = Instant::now();
    while begun.elapsed() < length {
        let start = Instant::now();
        work()?;
        times.push(start.elapsed().as_secs_f64() * 1e6);
    }
    middle(times)
}

fn middle(mut times: Vec<f64>) -> Outcome<f64> {
    times.sort_unstable_by(f64::total_cmp);
    Ok(*times.get(times.len() / 2).ok_or("no time")?)
}

fn beside(timing: Timing) -> Outcome<Beside> {
    let length = timing.length()?;
    let (_module, session) = open(&timing.module, timing.pin)?;
    let key = |label: &str| find(&session, label);
    let (aes, p256, rsa) = (key("aes")?, key("p256")?, key("rsa2048")?);
    let (gcm_more_us, gcm_bare_us) = compare("nothing", length, || encrypt(&session, aes))?;
    let (p256_more_us, p256_bare_us) = compare("p256", length, || {
        session.sign(&Mechanism::Ecdsa, p256, &[5; 32])?;
        Ok(())
    })?;
    let (rsa2048_more_us, rsa2048_bare_us) = compare("rsa2048", length, || {
        session.sign(&Mechanism::Sha256RsaPkcs, rsa, &DATA)?;
        Ok(())
    })?;
    Ok(Beside {
        gcm_more_us,
        gcm_bare_us,
        p256_more_us,
        p256_bare_us,
        rsa2048_more_us,
        rsa2048_bare_us,
    })
}

/// What `ours` takes more than a process that does only this, and what that takes: medians in microseconds. Both are done in turns,
/// so that a processor that becomes faster or slower does so for both.
fn compare(
    work: &str,
    length: Duration,
    mut ours: impl FnMut() -> Outcome<()>,
) -> Outcome<(f64, f64)> {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let (own, other) = socketpair(family, kind, SocketFlags::CLOEXEC, None)?;
    let mut command = Command::new(std::env::current_exe()?);
    let mut child = command
        .args(["echo", work])
        .stdin(Stdio::from(other))
        .spawn()?;
    drop(command);
    let mut room = [0; MESSAGE_BYTES];
    let mut ask = || -> Outcome<()> {
        send(&own, &[1; MESSAGE_BYTES], SendFlags::empty())?;
        match recv(&own, &mut room, RecvFlags::empty())? {
            (_, 0) => Err("it signs nothing".into()),
            _ => Ok(()),
        }
    };
    // It has its key once it answers.
    ask()?;
    let (mut more, mut bare) = (Vec::new(), Vec::new());
    let begun = Instant::now();
    while begun.elapsed() < length {
        let (whole, least) = (median(TURN, &mut ours)?, median(TURN, &mut ask)?);
        more.push(whole - least);
        bare.push(least);
    }
    drop(own);
    child.wait()?;
    Ok((middle(more)?, middle(bare)?))
}

fn echo(work: Work) -> Outcome<()> {
    let socket: OwnedFd = io::stdin().as_fd().try_clone_to_owned()?;
    match work {
        Work::Nothing => answer(&socket, |_| Ok(())),
        Work::P256 => {
            let key = EcKeyPair::generate(Curve::P256);
            answer(&socket, |message| {
                let signed = key.sign(Hash::Sha256, Input::Message(message));
                signed.map(drop).map_err(|_| "not signed".into())
            })
        }
        Work::Rsa2048 => {
            let key = RsaKeyPair::generate(RsaKeySize::Rsa2048);
            answer(&socket, |message| {
                let signed = key.sign(RsaPadding::Pkcs1, Hash::Sha256, Input::Message(message));
                signed.map(drop).map_err(|_| "not signed".into())
            })
        }
    }
}

fn answer(socket: &OwnedFd, work: impl Fn(&[u8]) -> Outcome<()>) -> Outcome<()> {
    let mut room = [0; MESSAGE_BYTES];
    loop {
        match recv(socket, &mut room, RecvFlags::empty())? {
            (_, 0) => return Ok(()),
            (_, length) => {
                let message = room.get(..length).unwrap_or_default();
                work(message)?;
                send(socket, message, SendFlags::empty())?;
            }
        }
    }
}

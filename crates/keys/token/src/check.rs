//! `strongroom-token check`: tries each feature on the token, and prints the results.
//!
//! It is a client of the running program, so the module has the same user, sandbox and PIN as for
//! the server's requests.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use strongroom_base::env::SystemClock;
use strongroom_base::{Clock as _, Env};
use strongroom_key_protocol::key::Spec;
use strongroom_token_api::client::{Connection, Error};
use strongroom_token_api::protocol::{
    AdoptKey, Command, Describe, DestroyKey, Encrypt, GenerateKey, GenerateRandom, KeyName, Sign,
    TryWrap,
};
use strongroom_token_api::refusal::Code;
use strongroom_token_api::seal::DEFAULT_SOCKET;

use crate::generation::Kind;
use crate::sealing::CHECK_LABEL;
use crate::{BoxError, signing, specs};

/// The longest plaintext of KMS's Encrypt.
const PLAINTEXT_BYTES: usize = 4096;
/// The longest data key or random string of KMS.
const RANDOM_BYTES: u16 = 1024;
/// Small devices need minutes for RSA-4096.
const CALL_TIME_MAX: Duration = Duration::from_secs(600);
/// The server and `slot add` wait less than a minute, so a slower call gets a note.
const SLOW_SECONDS: u64 = 25;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The socket of the running strongroom-token
    #[arg(long, value_name = "PATH", default_value = DEFAULT_SOCKET)]
    socket: PathBuf,
    /// Check only the offered keys, and generate none
    #[arg(long)]
    offers_only: bool,
}

struct Checks<'s> {
    socket: &'s Path,
    errors: usize,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut checks = Checks {
        socket: &arguments.socket,
        errors: 0,
    };
    let description = checks.call(&Describe {})?;
    let export = match description.allows_wrapped_export {
        true => "exportable under a wrapping key",
        false => "not exportable",
    };
    writeln!(
        io::stdout(),
        "Token: {}\nNew keys: {export}\n",
        description.token
    )?;
    if !arguments.offers_only {
        checks.features()?;
    }
    for offer in &description.offers.0 {
        checks.offer(offer)?;
    }
    if !description.offers.0.is_empty() {
        writeln!(
            io::stdout(),
            "\nNot checked: whether an unseal slot uses an offered key. CreateKey refuses such a key."
        )?;
    }
    match checks.errors {
        0 => Ok(()),
        count => Err(format!("{count} of the checks ended with an error; see above").into()),
    }
}

impl Checks<'_> {
    fn features(&mut self) -> io::Result<()> {
        let slot = self.call(&TryWrap {});
        self.report("unseal slots", slot.map(|mechanism| mechanism.to_string()))?;
        let random = self.call(&GenerateRandom {
            length: RANDOM_BYTES,
        });
        self.report("random numbers", random.map(|_| String::new()))?;
        specs::SPECS
            .into_iter()
            .try_for_each(|(spec, kind, name)| self.spec(spec, kind, name))
    }

    fn spec(&mut self, spec: Spec, kind: Kind, name: &str) -> io::Result<()> {
        let (key, label) = (Env::system().random_bytes(), CHECK_LABEL.as_bytes());
        let public_key = match self.call(&GenerateKey { key, spec, label }) {
            Ok(public_key) => public_key,
            Err(error) => return self.report(name, Err(error)),
        };
        let outcome = self.exercise(key, kind, &public_key);
        match self.call(&DestroyKey { key }) {
            Ok(_) => self.report(name, outcome),
            Err(error) => self.fail(
                name,
                &format!("delete the key {CHECK_LABEL} yourself: {error}"),
            ),
        }
    }

    fn offer(&mut self, name: &str) -> io::Result<()> {
        let offer = name.as_bytes();
        let outcome = self.call(&AdoptKey { offer }).and_then(|key| {
            let (kind, spec) = specs::describe(key.spec).ok_or(Error::Incompatible)?;
            let uses = self.exercise(key.name, kind, &key.public_key)?;
            Ok(format!("{spec} with {uses}"))
        });
        match outcome {
            Ok(uses) => print("yes", name, &uses),
            Err(error) => self.fail(name, &error.to_string()),
        }
    }

    /// Returns the algorithms that work with a key.
    fn exercise(&self, key: KeyName, kind: Kind, public_key: &[u8]) -> Result<String, Error> {
        if kind == Kind::Aes256 {
            let (aad, plaintext) = (CHECK_LABEL.as_bytes(), &[0; PLAINTEXT_BYTES]);
            let ciphertext = self.call(&Encrypt {
                key,
                aad,
                plaintext,
            })?;
            return Ok(format!("AES-GCM, {}-bit IVs", 8 * ciphertext.iv.len()));
        }
        let mut working = Vec::new();
        for algorithm in signing::algorithms(kind) {
            let (scheme, digest) = (algorithm.scheme, &algorithm.test_digest());
            match self.call(&Sign {
                key,
                scheme,
                digest,
            }) {
                Ok(signature) if algorithm.verifies_test(public_key, &signature) => {
                    working.push(algorithm.name)
                }
                Err(Error::Refused(refusal)) if !refusal.code.is_transient() => {}
                Ok(_) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(working.join(", "))
    }

    fn report(&mut self, subject: &str, outcome: Result<String, Error>) -> io::Result<()> {
        match outcome {
            Ok(details) => print("yes", subject, &details),
            Err(Error::Refused(refusal))
                if matches!(
                    refusal.code,
                    Code::NoAesGcm | Code::Unsupported | Code::TokenRefused
                ) =>
            {
                let reason = if refusal.detail.is_empty() {
                    refusal.to_string()
                } else {
                    refusal.detail
                };
                print("no", subject, &reason)
            }
            Err(error) => self.fail(subject, &error.to_string()),
        }
    }

    fn fail(&mut self, subject: &str, cause: &str) -> io::Result<()> {
        self.errors += 1;
        print("error", subject, cause)
    }

    /// Each call has its own connection, and so its own deadline.
    fn call<'a, C: Command<'a>>(&self, command: &C) -> Result<C::Reply, Error> {
        let start = SystemClock.monotonic();
        let reply = Connection::open(self.socket)?
            .with_lifetime(CALL_TIME_MAX)
            .call(command);
        let seconds = SystemClock.monotonic().since(start).as_secs();
        if seconds >= SLOW_SECONDS {
            let _reported = writeln!(
                io::stderr(),
                "strongroom-token: warning: the next check took {seconds} seconds, so CreateKey or \
                 `slot add` may time out; generate such keys with the vendor's tools"
            );
        }
        reply
    }
}

fn print(verdict: &str, subject: &str, details: &str) -> io::Result<()> {
    let line = format!("{verdict:5}  {subject:17}  {details}");
    writeln!(io::stdout(), "{}", line.trim_end())
}

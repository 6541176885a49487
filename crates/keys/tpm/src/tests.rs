//! Tests against swtpm and tpm2-tools, and of the formats. No test opens a real TPM.

/// Expects an error that matches a pattern.
macro_rules! assert_fails {
    ($outcome:expr, $pattern:pat) => {
        match $outcome.err() {
            Some($pattern) => {}
            other => panic!("expected {}, got {other:?}", stringify!($pattern)),
        }
    };
}

mod bus;
mod devices;
mod formats;
mod policies;
mod proxy;
#[allow(unreachable_pub, reason = "testkit exports it")]
#[path = "../../../testing/testkit/src/skip.rs"]
mod skip;
mod swtpm;
#[allow(unreachable_pub, reason = "testkit exports it")]
#[path = "../../../testing/testkit/src/tether.rs"]
mod tether;
#[allow(dead_code, unreachable_pub, reason = "testkit exports it")]
#[path = "../../../testing/testkit/src/wait.rs"]
mod wait;

use std::path::Path;

use strongroom_base::{Env, Secret};

use crate::{Error, Policy, Sealed};

const SECRET: [u8; 32] = *b"thirty-two bytes of slot secret!";
const PIN: &str = "correct horse";
/// The auth value of [`PIN`], computed with `openssl dgst -sha256 -hmac`.
const AUTH_VALUE: &str = "14689b2c906717f19ee9a0870790f0bf20f3b0ed5a3f7acbe55f5b4f5c3e6824";

/// Seals [`SECRET`].
fn seal(device: &Path, pcrs: &str, pin: Option<&str>) -> Result<Sealed, Error> {
    let pin = pin.map(|pin| Secret::new(pin.to_owned()));
    let policy = Policy {
        pcrs: pcrs.parse().unwrap(),
        pin: pin.as_ref(),
    };
    crate::seal(device, &Env::system(), &Secret::new(SECRET), &policy)
}

/// Unseals, and panics if that yields anything but [`SECRET`].
fn unseal(device: &Path, sealed: &Sealed, pin: Option<&str>) -> Result<(), Error> {
    let pin = pin.map(|pin| Secret::new(pin.to_owned()));
    let secret = crate::unseal(device, &Env::system(), sealed, pin.as_ref())?;
    assert_eq!(secret.expose(), &SECRET);
    Ok(())
}

//! Lets one application at a time create a key of a given name.
//!
//! The HSM accepts duplicate labels, and a surplus key cannot be destroyed afterwards, because
//! another application may have opened it. So a creator first stores a private data object, and
//! proceeds only if it then finds no other. If that marker expires too early, as with a wrong
//! clock, a name can become ambiguous, but no key is lost.

use std::time::Duration;

use strongroom_base::env::{SystemClock, SystemRandom};
use strongroom_base::{Clock as _, Random as _};
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class};
use windows_sys::Win32::Foundation::{NTE_BAD_KEYSET, NTE_DEVICE_NOT_READY};

use crate::error::{Error, Result};
use crate::session::Session;
use crate::trace;

const APPLICATION: &str = "Strongroom CNG reservation";
/// The age at which a marker is taken for that of a crashed application.
const LIFETIME_MILLIS: u64 = 60_000;
const WAIT_MAX: Duration = Duration::from_millis(3 * LIFETIME_MILLIS);

pub(crate) struct Reservation<'s> {
    session: &'s Session,
    marker: u64,
}

impl<'s> Reservation<'s> {
    /// Waits until no other application has reserved `name`, or until `check` fails. It also runs
    /// once the name is reserved.
    pub(crate) fn acquire(
        session: &'s Session,
        name: &str,
        check: impl Fn() -> Result<()>,
    ) -> Result<Self> {
        let start = SystemClock.monotonic();
        while SystemClock.monotonic().since(start) < WAIT_MAX {
            if live_markers(session, name)?.is_empty() {
                let reservation = Self::announce(session, name)?;
                if live_markers(session, name)? == [reservation.marker] {
                    return check().map(|()| reservation);
                }
            }
            pause();
            check()?;
        }
        Err(Error::new(
            NTE_DEVICE_NOT_READY,
            "other applications are creating this key",
        ))
    }

    fn announce(session: &'s Session, name: &str) -> Result<Self> {
        let mut marker = template(name);
        marker.set_number(cka::VALUE, now_millis());
        let marker = marker.encode();
        let template = Attributes::from_encoded(&marker);
        let marker = session.call(&api::CreateObject { template })?.handle;
        Ok(Self { session, marker })
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        if let failure @ Err(_) = remove(self.session, self.marker) {
            trace::record("releasing the name", &failure);
        }
    }
}

/// Removes the expired markers of `name`, and returns the others.
fn live_markers(session: &Session, name: &str) -> Result<Vec<u64>> {
    let mut live = Vec::new();
    for marker in session.find(&template(name))? {
        let created = Attributes::from_encoded(&marker.attributes).number(cka::VALUE);
        if created.is_some_and(|created| now_millis().abs_diff(created) < LIFETIME_MILLIS) {
            live.push(marker.handle);
        } else {
            remove(session, marker.handle)?;
        }
    }
    Ok(live)
}

fn remove(session: &Session, object: u64) -> Result<()> {
    match session.call(&api::DestroyObject { object }) {
        Err(error) if error.status == NTE_BAD_KEYSET => Ok(()),
        outcome => outcome,
    }
}

/// Data objects cannot be shared, so only the user's own match.
fn template(name: &str) -> AttributeSet {
    let mut template = AttributeSet::default();
    template.set_number(cka::CLASS, class::DATA);
    template.set_flag(cka::TOKEN, true);
    template.set_flag(cka::PRIVATE, true);
    template.set(cka::APPLICATION, APPLICATION);
    template.set(cka::OBJECT_ID, name);
    template
}

fn now_millis() -> u64 {
    SystemClock.now().0.cast_unsigned()
}

/// Waits for a random time, so that rivals do not collide again.
#[allow(clippy::disallowed_methods, reason = "the HSM sends no notifications")]
fn pause() {
    let mut millis = [0];
    SystemRandom.fill(&mut millis);
    std::thread::sleep(Duration::from_millis(u8::from_be_bytes(millis).into()));
}

//! How far something is read, told on a terminal once that takes longer than a second.

use std::fs::File;
use std::io::{self, IsTerminal, Read, Write};
use std::time::Duration;

use strongroom_base::{Env, Instant};

use crate::files::Input;
use crate::table::size;

/// How long nothing is told.
const PATIENCE: Duration = Duration::from_secs(1);
/// How often it is told.
const PACE: Duration = Duration::from_millis(200);
/// Back to the start of the line, and clears it (ECMA-48, EL).
const AGAIN: &str = "\r\x1b[K";
const BAR_COLUMNS: u64 = 20;

/// Tells how much of something is read, from now on.
pub struct Meter {
    env: Env,
    started: Instant,
    /// When to tell the next time; never when nobody would see it.
    next: Option<Instant>,
    is_told: bool,
    read: u64,
    /// How many bytes there are, where that is known.
    length: Option<u64>,
    /// The plural of what is counted, unless it is bytes.
    items: Option<&'static str>,
}

impl Meter {
    /// Begins now.
    pub fn begin(length: Option<u64>, env: &Env) -> Self {
        let started = env.clock.monotonic();
        let is_seen = io::stderr().is_terminal();
        Self {
            env: env.clone(),
            started,
            next: is_seen.then(|| Instant(started.0 + PATIENCE)),
            is_told: false,
            read: 0,
            length,
            items: None,
        }
    }

    /// Starts a progress bar that counts `items`, such as "keys".
    pub fn counting(items: &'static str, total: Option<u64>, env: &Env) -> Self {
        let mut meter = Self::begin(total, env);
        meter.items = Some(items);
        meter
    }

    /// Notes that so many bytes more are read.
    pub fn advance(&mut self, bytes: u64) {
        self.read = self.read.saturating_add(bytes);
        let Some(next) = self.next else {
            return;
        };
        let now = self.env.clock.monotonic();
        if now < next {
            return;
        }
        self.next = Some(Instant(now.0 + PACE));
        self.is_told = true;
        let told = match self.items {
            Some(items) => bar(self.read, self.length, items),
            None => told(self.read, self.length, now.since(self.started)),
        };
        let _nobody_sees_it = write!(io::stderr(), "{AGAIN}{told}");
    }

    /// How many bytes are read.
    pub fn read(&self) -> u64 {
        self.read
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        if self.is_told {
            let _nobody_sees_it = write!(io::stderr(), "{AGAIN}");
        }
    }
}

/// An input that tells how far it is read.
pub struct Progress {
    content: File,
    meter: Meter,
}

impl Progress {
    /// Begins now.
    pub fn of(input: Input, env: &Env) -> Self {
        Self {
            content: input.content,
            meter: Meter::begin(input.length, env),
        }
    }

    /// How many bytes are read.
    pub fn bytes(&self) -> u64 {
        self.meter.read()
    }
}

impl Read for Progress {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let length = self.content.read(out)?;
        self.meter.advance(u64::try_from(length).unwrap_or(0));
        Ok(length)
    }
}

/// `34%, 345.0 MB of 1.0 GB, 800.0 MB/s, 1 s left`
fn told(read: u64, length: Option<u64>, passed: Duration) -> String {
    let millis = u64::try_from(passed.as_millis()).unwrap_or(u64::MAX).max(1);
    let rate = read.saturating_mul(1000) / millis;
    let Some(length) = length.filter(|length| *length >= read && read > 0) else {
        return format!("{}, {}/s", size(read), size(rate));
    };
    let percent = read.saturating_mul(100) / length;
    let left = (length - read) / rate.max(1);
    format!(
        "{percent}%, {} of {}, {}/s, {left} s left",
        size(read),
        size(length),
        size(rate)
    )
}

fn bar(done: u64, total: Option<u64>, items: &str) -> String {
    let Some(total) = total.filter(|total| *total >= done.max(1)) else {
        return format!("{done} {items}");
    };
    let filled = done.saturating_mul(BAR_COLUMNS) / total;
    let bar: String = (0..BAR_COLUMNS)
        .map(|column| if column < filled { '#' } else { '-' })
        .collect();
    format!("[{bar}] {done} of {total} {items}")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{bar, told};

    #[test]
    fn a_bar_needs_a_plausible_total() {
        assert_eq!(
            bar(1, Some(4), "keys"),
            "[#####---------------] 1 of 4 keys"
        );
        for total in [None, Some(0), Some(4)] {
            assert_eq!(bar(5, total, "keys"), "5 keys");
        }
    }

    #[test]
    fn progress_has_what_is_known() {
        let second = Duration::from_secs(1);
        for (read, length, passed, expected) in [
            (
                250,
                Some(1000),
                second,
                "25%, 250 bytes of 1.0 kB, 250 bytes/s, 3 s left",
            ),
            (2_000_000, None, 2 * second, "2.0 MB, 1.0 MB/s"),
            (0, Some(0), Duration::ZERO, "0 bytes, 0 bytes/s"),
            // The file grew.
            (2000, Some(1000), second, "2.0 kB, 2.0 kB/s"),
        ] {
            assert_eq!(told(read, length, passed), expected);
        }
    }
}

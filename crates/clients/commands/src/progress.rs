//! Shows progress on standard error once the work has taken a second. Nothing is shown unless that is
//! a terminal whose `TERM` can redraw a line.

use std::fs::File;
use std::io::{self, Read};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use strongroom_base::{Env, Instant};

use crate::files::Input;

/// Work that is faster than this shows no progress.
const DELAY: Duration = Duration::from_secs(1);
const DRAWS_PER_SECOND: u8 = 5;

const BYTES: &str = "{decimal_bytes}, {decimal_bytes_per_sec}";
const BYTES_OF_TOTAL: &str =
    "{percent}%, {decimal_bytes} of {decimal_total_bytes}, {decimal_bytes_per_sec}, {eta} left";
const ITEMS: &str = "{pos} {msg}";
const ITEMS_OF_TOTAL: &str = "[{bar:20}] {pos} of {len} {msg}";

/// A progress bar. Dropping it clears its line.
pub struct Meter {
    bar: ProgressBar,
    env: Env,
    /// When the bar appears; `None` afterwards.
    hidden_until: Option<Instant>,
}

impl Meter {
    /// Starts a progress bar that counts bytes, up to `length` if that is known.
    pub fn begin(length: Option<u64>, env: &Env) -> Self {
        Self::start(length, BYTES, BYTES_OF_TOTAL, env)
    }

    /// Starts a progress bar that counts `items`, such as "keys".
    pub fn counting(items: &'static str, total: Option<u64>, env: &Env) -> Self {
        let meter = Self::start(total, ITEMS, ITEMS_OF_TOTAL, env);
        meter.bar.set_message(items);
        meter
    }

    fn start(total: Option<u64>, without_total: &str, with_total: &str, env: &Env) -> Self {
        let total = total.filter(|total| *total > 0);
        let style = ProgressStyle::with_template(total.map_or(without_total, |_| with_total))
            .unwrap_or_else(|_| ProgressStyle::default_bar())
            .progress_chars("#-");
        let bar = ProgressBar::with_draw_target(total, ProgressDrawTarget::hidden());
        Self {
            bar: bar.with_style(style),
            env: env.clone(),
            hidden_until: Some(Instant(env.clock.monotonic().0 + DELAY)),
        }
    }

    /// Adds `count` bytes or items.
    pub fn advance(&mut self, count: u64) {
        if let Some(time) = self.hidden_until
            && self.env.clock.monotonic() >= time
        {
            self.hidden_until = None;
            let target = ProgressDrawTarget::stderr_with_hz(DRAWS_PER_SECOND);
            self.bar.set_draw_target(target);
        }
        self.bar.inc(count);
    }

    /// Returns the number of bytes or items so far.
    pub fn read(&self) -> u64 {
        self.bar.position()
    }
}

/// An input with a progress bar.
pub struct Progress {
    content: File,
    meter: Meter,
}

impl Progress {
    /// Starts a progress bar for `input`.
    pub fn of(input: Input, env: &Env) -> Self {
        Self {
            content: input.content,
            meter: Meter::begin(input.length, env),
        }
    }

    /// Returns the number of bytes read so far.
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

#[cfg(test)]
mod tests {
    use indicatif::ProgressStyle;

    use super::{BYTES, BYTES_OF_TOTAL, ITEMS, ITEMS_OF_TOTAL};

    #[test]
    fn the_templates_are_valid() {
        for template in [BYTES, BYTES_OF_TOTAL, ITEMS, ITEMS_OF_TOTAL] {
            assert!(ProgressStyle::with_template(template).is_ok(), "{template}");
        }
    }
}

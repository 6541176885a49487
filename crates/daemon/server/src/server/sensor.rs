//! A tamper sensor: a file that contains 0, or 1 after an intrusion, like hwmon's
//! `intrusion0_alarm`. Each has its own thread, so one that hangs delays no other.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::{self, Thread};
use std::time::Duration;

use strongroom_base::{Clock, Instant};
use strongroom_store::read_file;
use tokio::sync::watch;
use tokio::time::timeout;

/// How often a sensor is read. Polling is necessary because few hwmon drivers notify readers of a
/// change.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A sensor that is silent for this long is unreadable.
const SILENCE_MAX: Duration = Duration::from_secs(5);
const CONTENT_BYTES_MAX: u64 = 64;

/// The result of reading a sensor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reading {
    /// No intrusion.
    Quiet,
    /// An intrusion.
    Alarm,
    /// The sensor cannot be read, for this reason.
    Unreadable(String),
}

/// A watched sensor. Dropping it ends its thread.
pub struct Sensor {
    /// Its file.
    pub path: PathBuf,
    clock: Arc<dyn Clock>,
    latest: watch::Receiver<(Reading, Instant)>,
    thread: Thread,
}

impl Sensor {
    /// Starts polling `path`. The sensor's thread calls `observe` with each reading.
    pub fn watch(
        path: &Path,
        clock: &Arc<dyn Clock>,
        mut observe: impl FnMut(&Reading) + Send + 'static,
    ) -> io::Result<Self> {
        let (sender, latest) = watch::channel((Reading::Quiet, clock.monotonic()));
        let (file, thread_clock) = (path.to_owned(), Arc::clone(clock));
        let poll = move || loop {
            let reading = read(&file);
            observe(&reading);
            if sender.send((reading, thread_clock.monotonic())).is_err() {
                return;
            }
            thread::park_timeout(POLL_INTERVAL);
        };
        let handle = thread::Builder::new()
            .name("sensor".to_owned())
            .spawn(poll)?;
        Ok(Self {
            path: path.to_owned(),
            clock: Arc::clone(clock),
            latest,
            thread: handle.thread().clone(),
        })
    }

    /// Returns the latest reading without waiting.
    pub fn latest(&self) -> Reading {
        match self.patience().is_zero() {
            true => silent(),
            false => self.latest.borrow().0.clone(),
        }
    }

    /// Returns a reading that began after this call, once `observe` has been called with it.
    pub async fn read_now(&self) -> Reading {
        let mut readings = self.latest.clone();
        readings.mark_unchanged();
        // Wait for two readings, because the first may have begun before this call.
        for _ in 0..2 {
            self.thread.unpark();
            if !matches!(
                timeout(self.patience(), readings.changed()).await,
                Ok(Ok(()))
            ) {
                return silent();
            }
        }
        self.latest()
    }

    /// Returns how much longer the sensor may stay silent.
    fn patience(&self) -> Duration {
        let read_at = self.latest.borrow().1;
        SILENCE_MAX.saturating_sub(self.clock.monotonic().since(read_at))
    }
}

fn silent() -> Reading {
    Reading::Unreadable("it does not answer".to_owned())
}

fn read(path: &Path) -> Reading {
    match read_file(path, CONTENT_BYTES_MAX) {
        Ok(Some(content)) => match content.trim_ascii() {
            b"0" => Reading::Quiet,
            b"1" => Reading::Alarm,
            _ => Reading::Unreadable("it contains neither 0 nor 1".to_owned()),
        },
        Ok(None) => Reading::Unreadable("it does not exist".to_owned()),
        Err(error) => Reading::Unreadable(error.to_string()),
    }
}

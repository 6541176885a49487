//! How long commands may take. While a part of a run has a limit, every command that it starts is ended with it, together with
//! all that the command started: a child that hangs costs its part, never the whole run.

use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Instant;

use crate::server::descendants;

/// When the commands of the part that runs now must have ended. Commands that people run by hand have no such time.
static STOP: Mutex<Option<Instant>> = Mutex::new(None);

/// Held by tests that run commands: [`STOP`] is global, and `cargo test` runs tests in one process.
#[cfg(test)]
pub(crate) static SERIAL: Mutex<()> = Mutex::new(());

/// Runs `part`, whose commands are ended at `stop`.
pub(crate) fn until<T>(stop: Instant, part: impl FnOnce() -> T) -> T {
    let outer = lock().replace(stop);
    let result = part();
    *lock() = outer;
    result
}

/// Returns whether a command that started now would be ended at once.
pub(crate) fn is_over() -> bool {
    lock().is_some_and(|stop| Instant::now() >= stop)
}

fn lock() -> MutexGuard<'static, Option<Instant>> {
    STOP.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Ends a child when its time is over.
pub(crate) struct Watch(Option<(Sender<()>, JoinHandle<bool>)>);

impl Watch {
    /// Watches `child` until [`Watch::was_ended`] is called.
    pub(crate) fn over(child: &Child) -> Self {
        let process = child.id();
        Self(lock().map(|stop| {
            let (ended, wait) = channel();
            let watch = move || {
                let left = stop.saturating_duration_since(Instant::now());
                let is_over = wait.recv_timeout(left) == Err(RecvTimeoutError::Timeout);
                if is_over {
                    end(process);
                }
                is_over
            };
            (ended, thread::spawn(watch))
        }))
    }

    /// Whether the child, which has ended, was ended for its time.
    pub(crate) fn was_ended(self) -> bool {
        let Some((ended, watch)) = self.0 else {
            return false;
        };
        // It listens no more if it ended the child.
        let _ = ended.send(());
        watch.join().unwrap_or(false)
    }
}

/// Kills a process and all that it started, itself first so that it starts no more.
pub(crate) fn end(process: u32) {
    let mut kill = Command::new("kill");
    kill.args(["-KILL", "--"]);
    for id in descendants(process) {
        // Its group, if it leads one, also has those whose parent is gone.
        kill.args([id.to_string(), format!("-{id}")]);
    }
    // What ended meanwhile cannot be killed, and kill says so.
    let _status = kill.stderr(Stdio::null()).status();
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::{Duration, Instant};

    use super::{SERIAL, until};
    use crate::run::{OVERDUE, run_and_keep};

    #[test]
    fn a_command_that_hangs_is_ended_with_all_that_it_started() {
        let _serial = SERIAL.lock();
        let stop = Instant::now() + Duration::from_millis(200);
        let mut command = Command::new("sh");
        // The inner shell keeps the pipe open: as long as it lives, its output is waited for.
        command.args(["-c", "echo begun; sh -c 'sleep 600; true'; true"]);
        let (printed, succeeded) = until(stop, || run_and_keep(&mut command)).unwrap();
        assert!(printed.starts_with("begun\n"), "{printed}");
        assert!(printed.ends_with(OVERDUE), "{printed}");
        assert!(!succeeded);
    }

    #[test]
    fn a_command_in_time_is_left_alone() {
        let _serial = SERIAL.lock();
        let stop = Instant::now() + Duration::from_secs(60);
        let outcome = until(stop, || run_and_keep(Command::new("echo").arg("done")));
        assert_eq!(outcome, Ok(("done\n".to_owned(), true)));
    }
}

//! Runs `examples/jailed` as a child, with one end of a socketpair as its standard input.

use std::io::Read;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};

/// A child in the jail; ends when dropped, because its socket closes.
pub(crate) struct Prisoner {
    child: Child,
    channel: Option<UnixStream>,
}

impl Prisoner {
    pub(crate) fn start(stage: &str, source: &str, what: &str) -> Self {
        let (ours, theirs) = UnixStream::pair().unwrap();
        let child = command()
            .args([stage, source, what])
            .env_clear()
            .stdin(Stdio::from(OwnedFd::from(theirs)))
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        Self {
            child,
            channel: Some(ours),
        }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns the child's next output on the socket, or an empty string if the child has ended.
    pub(crate) fn hear(&mut self) -> String {
        let mut said = [0; 4096];
        let length = self.channel.as_mut().unwrap().read(&mut said).unwrap_or(0);
        String::from_utf8(said[..length].to_vec()).unwrap()
    }

    pub(crate) fn say(&mut self, text: &str) {
        std::io::Write::write_all(self.channel.as_mut().unwrap(), text.as_bytes()).unwrap();
    }

    /// Closes the socket, waits for the child to end, and returns its exit status and standard
    /// error.
    pub(crate) fn end(&mut self) -> (ExitStatus, String) {
        drop(self.channel.take());
        let mut errors = String::new();
        if let Some(mut stderr) = self.child.stderr.take() {
            stderr.read_to_string(&mut errors).unwrap();
        }
        (self.child.wait().unwrap(), errors)
    }
}

impl Drop for Prisoner {
    fn drop(&mut self) {
        let _ended = self.end();
    }
}

/// Some kernels charge secret memory to the real user id. When run as root, each test therefore
/// gives its child a different real user id.
fn command() -> Command {
    if !rustix::process::geteuid().is_root() {
        return Command::new(program());
    }
    let user = 20_000 + rustix::thread::gettid().as_raw_nonzero().get() % 40_000;
    let mut command = Command::new("setpriv");
    command.arg(format!("--ruid={user}")).arg(program());
    command
}

fn program() -> PathBuf {
    let tests = std::env::current_exe().unwrap();
    let mut places = tests.ancestors().map(|it| it.join("examples/jailed"));
    let program = places.find(|place| place.exists());
    program.expect("examples/jailed is built by `cargo test` without a filter on targets")
}

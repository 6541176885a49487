//! A network namespace with only a loopback interface, so that a client with a wrong endpoint
//! cannot reach AWS. Commands in it keep their user, privileges and files.

use std::process::{Child, Command, Stdio};

use crate::Outcome;
use crate::server::first_line;
use crate::tools;

/// Reports that the namespace is ready, and keeps it until its input closes, even if xtask is killed.
const HOLDER: &str = "ip link set lo up && echo ready && read -r _";
/// Tells `conformance/python/test_isolation.py` that it must find such a namespace.
const ISOLATED_VARIABLE: &str = "STRONGROOM_ISOLATED";

/// The network of one suite.
pub(crate) struct Network {
    /// The process that keeps the namespace, or `None` if the kernel refused to create it.
    holder: Option<Child>,
    /// An ordinary user needs a user namespace to create a network namespace. Root must not get
    /// one, because it could no longer run a database as another user.
    has_user_namespace: bool,
}

impl Network {
    /// Creates a namespace. If the kernel refuses, warns that `suite` uses the machine's network.
    pub(crate) fn isolate(suite: &str) -> Outcome<Self> {
        tools::install_for_isolation()?;
        let has_user_namespace = !tools::is_root();
        let mut command = Command::new("unshare");
        if has_user_namespace {
            command.args(["--map-current-user", "--keep-caps"]);
        }
        command.args(["--net", "sh", "-c", HOLDER]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let failed = |error: std::io::Error| format!("unshare cannot be run: {error}");
        let mut child = command.stderr(Stdio::piped()).spawn().map_err(failed)?;
        let holder = if child.stdout.take().map(first_line).as_deref() == Some("ready") {
            Some(child)
        } else {
            let errors = child.wait_with_output().map_err(failed)?.stderr;
            let reason = String::from_utf8_lossy(&errors);
            println!(
                "WARNING: {suite} can reach this machine's network ({}). To isolate it, allow \
                 user namespaces, or run as root with CAP_SYS_ADMIN and CAP_NET_ADMIN.",
                reason.trim()
            );
            None
        };
        Ok(Self {
            holder,
            has_user_namespace,
        })
    }

    /// Returns a command that runs `command` in this network, with the same arguments, variables and
    /// directory. nsenter replaces itself with the program, which drops the capabilities that a user
    /// namespace gives.
    pub(crate) fn enter(&self, command: Command) -> Command {
        let Some(holder) = &self.holder else {
            return command;
        };
        let mut inside = Command::new("nsenter");
        inside.args(["--net", "--target", &holder.id().to_string()]);
        if self.has_user_namespace {
            inside.args(["--user", "--preserve-credentials"]);
        }
        inside.arg("--").arg(command.get_program());
        inside.args(command.get_args()).env(ISOLATED_VARIABLE, "1");
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => inside.env(name, value),
                None => inside.env_remove(name),
            };
        }
        if let Some(directory) = command.get_current_dir() {
            inside.current_dir(directory);
        }
        inside
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        if let Some(holder) = &mut self.holder {
            // Waiting closes its input first.
            let _status = holder.wait();
        }
    }
}

//! Tracks the operator on whose behalf the current task runs, so that the server's own audit
//! records can name that person.

use minicbor::{Decode, Encode};
use strongroom_audit::Value;
use strongroom_audit::cloudtrail::{OPERATOR, OPERATOR_LOGIN};
use strongroom_base::access::user_name;

tokio::task_local! {
    static CURRENT: Option<Operator>;
}

/// The user at the other end of the admin socket. The names have the form `unix:alice`, which no
/// IAM name has.
#[derive(Clone, Debug, Encode, Decode)]
pub struct Operator {
    /// The user of the connecting process: root or the server's own user.
    #[n(0)]
    user: String,
    /// The user who originally logged in, if that differs from `user`, as with `sudo`.
    #[n(1)]
    login: Option<String>,
}

impl Operator {
    /// Returns the operator who runs the process `pid` as the user `uid`. The login is unknown if
    /// `/proc` hides that process.
    pub fn of_process(uid: u32, pid: Option<i32>) -> Self {
        let name = |uid| format!("unix:{}", user_name(uid));
        let login = pid
            .and_then(|pid| std::fs::read_to_string(format!("/proc/{pid}/loginuid")).ok())
            .and_then(|text| text.trim().parse().ok())
            // The kernel gives -1 for a process outside any login.
            .filter(|login| ![uid, u32::MAX].contains(login));
        Self {
            user: name(uid),
            login: login.map(name),
        }
    }

    /// Returns the operator's names as the additional data of an audit record.
    pub(super) fn to_additional(&self) -> Value {
        let login = self.login.as_deref().map(|login| (OPERATOR_LOGIN, login));
        Value::texts([(OPERATOR, self.user.as_str())].into_iter().chain(login))
    }
}

/// Returns the operator of the current task.
pub fn current() -> Option<Operator> {
    CURRENT.try_with(Clone::clone).ok().flatten()
}

/// Runs `work` for `operator`.
pub fn act_for<F: Future>(operator: Option<Operator>, work: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(operator, work)
}

/// Lets `work` keep the current operator when it becomes a task of its own.
pub fn inherit<F: Future>(work: F) -> impl Future<Output = F::Output> {
    act_for(current(), work)
}

//! The library's log, which explains what a return value cannot. It goes to standard error, or to
//! the file that [`PATH_VARIABLE`] names. No message contains a secret or the data of an operation.

use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::{self, Write};

use strongroom_aws::time::iso8601;
use strongroom_base::Clock as _;
use strongroom_base::env::SystemClock;

use crate::host;

const PATH_VARIABLE: &str = "STRONGROOM_PKCS11_LOG";

/// Writes one line.
pub(crate) fn write(message: impl Display) {
    // A message can quote a server or a caller's label.
    let message = message.to_string().replace("\n  ", "; ");
    let message = message.replace(char::is_control, " ");
    let path = std::env::var_os(PATH_VARIABLE);
    let path = path.filter(|path| !path.is_empty() && !host::is_privileged());
    let appended = path.map(|path| {
        let (time, process) = (iso8601(SystemClock.now()), std::process::id());
        let mut file = OpenOptions::new().create(true).append(true).open(path)?;
        file.write_all(format!("{time} [{process}] {message}\n").as_bytes())
    });
    let line = match appended {
        Some(Ok(())) => return,
        Some(Err(error)) => format!("strongroom: {message} ({PATH_VARIABLE}: {error})\n"),
        None => format!("strongroom: {message}\n"),
    };
    // There is nowhere else to report this failure.
    let _unwritten = host::without_sigpipe(|| io::stderr().write_all(line.as_bytes()));
}

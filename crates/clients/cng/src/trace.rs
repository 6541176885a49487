//! The call trace, because CNG gives an application only a status. It contains names, sizes and
//! flags, but never credentials or the content of a buffer.

use std::fs::File;
use std::io::{Write as _, stderr};
use std::sync::Mutex;

use strongroom_base::Clock as _;
use strongroom_base::env::SystemClock;

use crate::error::{Error, Result};
use crate::sync::lock;
use crate::text::variable;

const PATH_VARIABLE: &str = "STRONGROOM_CNG_TRACE";
/// A forgotten trace must not fill the disk.
const FILE_BYTES_MAX: u64 = 64 << 20;

static FILE: Mutex<Option<File>> = Mutex::new(None);

/// Starts or stops the trace, as the environment says.
pub(crate) fn configure() {
    *lock(&FILE) = variable(PATH_VARIABLE).and_then(|path| {
        let opened = File::options().append(true).create(true).open(&path);
        if let Err(error) = &opened {
            let _no_console = writeln!(stderr(), "{PATH_VARIABLE}: {}: {error}", path.display());
        }
        opened.ok()
    });
}

pub(crate) fn is_enabled() -> bool {
    lock(&FILE).is_some()
}

/// Appends one line, in one write, because several processes may share the file.
pub(crate) fn record(call: &str, result: &Result<()>) {
    let outcome = match result {
        Ok(()) => "ok".to_owned(),
        Err(Error { status, cause }) => format!("{status:#x} {cause}"),
    };
    let (millis, process) = (SystemClock.now().0, std::process::id());
    let line = format!("{millis} {process} {call}: {outcome}\r\n");
    if let Some(file) = &mut *lock(&FILE)
        && !file
            .metadata()
            .is_ok_and(|metadata| metadata.len() >= FILE_BYTES_MAX)
    {
        let _not_fatal = file.write_all(line.as_bytes());
    }
}

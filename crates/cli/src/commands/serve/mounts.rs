//! Remembers the disks of the output folders even while the server does not write to them: as a
//! follower, on hold or sealed. It could otherwise begin to write into an empty mount point.

use std::time::Duration;
use std::{io, thread};

use strongroom_base::mounts::MountGuard;

use crate::config::Config;

const INTERVAL: Duration = Duration::from_secs(2);

/// Starts one thread for each folder, because its disk may hang. The data folder must be open.
pub(super) fn watch(config: &Config) -> io::Result<()> {
    for (_, _, guard) in config.output_folders() {
        thread::Builder::new().spawn(move || poll(&guard))?;
    }
    Ok(())
}

#[allow(
    clippy::disallowed_methods,
    reason = "a failed check or record must be repeated, and no event announces that"
)]
fn poll(guard: &MountGuard) {
    loop {
        // The code that writes to the folder reports a missing disk.
        let _missing = guard.check_and_remember();
        thread::sleep(INTERVAL);
    }
}

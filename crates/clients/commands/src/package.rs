//! The server that the package installs, which systemd runs as its own user.

use std::path::Path;

/// The package's configuration.
pub const CONFIG: &str = "/etc/strongroom/strongroom.toml";
/// The `EnvironmentFile=` of the server's unit, beside the configuration.
pub const NODE_VARIABLES_FILE: &str = "node.env";
/// The user of the package's units.
pub const USER: &str = "strongroom";

const UNIT_FOLDERS: [&str; 4] = [
    "/etc/systemd/system",
    "/lib/systemd/system",
    "/usr/lib/systemd/system",
    "/usr/local/lib/systemd/system",
];

/// Returns whether `strongroom.service` is installed, and runs the server of the file `config`.
pub fn has_unit_for(config: &Path) -> bool {
    let has_unit = |folder: &&str| Path::new(folder).join("strongroom.service").exists();
    is_packaged(config) && UNIT_FOLDERS.iter().any(has_unit)
}

/// Returns the default of `--config`. There is none in the folder of another server, where a
/// forgotten option must not select the package's.
pub fn default_config() -> Option<&'static str> {
    let local = Path::new("strongroom.toml");
    (local.symlink_metadata().is_err() || is_packaged(local)).then_some(CONFIG)
}

fn is_packaged(config: &Path) -> bool {
    let files = (config.canonicalize(), Path::new(CONFIG).canonicalize());
    matches!(files, (Ok(given), Ok(packaged)) if given == packaged)
}

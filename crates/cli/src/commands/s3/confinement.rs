//! Limits the files that the gateway can read. It runs as the server's user, and the unit can hide
//! only the folders that it knows, so Landlock denies all that the gateway does not need.

use std::env;
use std::path::{Path, PathBuf};

use landlock::{
    AccessFs, CompatLevel, Compatible, Ruleset, RulesetAttr, RulesetCreatedAttr, path_beneath_rules,
};
use strongroom_store::{folder_of, make_folder};

use crate::BoxError;

/// The unit sets a variable, because a drop-in replaces all of its options.
const VARIABLE: &str = "STRONGROOM_GATEWAY_CONFINE";
const SYSTEM_FOLDERS: [&str; 9] = [
    "/dev", "/etc", "/lib", "/lib64", "/run", "/sys", "/tmp", "/usr", "/var/tmp",
];

/// If the unit asks for it, allows reading only from the system's folders, from `objects`, and from
/// the folders of `files`. Call it before any thread starts.
pub(super) fn apply<'p>(
    objects: Option<&Path>,
    files: impl Iterator<Item = &'p PathBuf>,
) -> Result<(), BoxError> {
    match env::var_os(VARIABLE).unwrap_or_default().to_str() {
        Some("1") => {}
        Some("" | "0") => return Ok(()),
        _ => return Err(format!("{VARIABLE} must be 0 or 1").into()),
    }
    // landlock(7): without `Refer`, which needs Linux 5.19, no file could move between folders.
    let access = AccessFs::ReadFile | AccessFs::Refer;
    let ruleset = Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
    let Ok(ruleset) = ruleset.handle_access(access) else {
        tracing::warn!(
            "Landlock of Linux 5.19 or newer is unavailable, so the gateway can read any file of the server that its unit does not hide"
        );
        return Ok(());
    };
    let folders = readable_folders(objects, files)
        .into_iter()
        .filter(|folder| folder.is_dir());
    ruleset
        .create()?
        .add_rules(path_beneath_rules(folders, access))?
        .restrict_self()?;
    Ok(())
}

fn readable_folders<'p>(
    objects: Option<&Path>,
    files: impl Iterator<Item = &'p PathBuf>,
) -> Vec<PathBuf> {
    let mut folders = Vec::from(SYSTEM_FOLDERS.map(PathBuf::from));
    if let Some(objects) = objects {
        // A rule needs an existing folder. Opening the store explains a failure.
        let _reported_later = make_folder(objects);
        folders.extend(
            objects
                .ancestors()
                .find(|folder| folder.exists())
                .map(Path::to_owned),
        );
    }
    // A renewal replaces a file, or the target of a link, so a rule for the file would not last.
    for file in files
        .cloned()
        .chain(env::var_os("SSL_CERT_FILE").map(PathBuf::from))
    {
        folders.push(folder_of(&file).to_owned());
        folders.extend(
            file.canonicalize()
                .map(|target| folder_of(&target).to_owned()),
        );
    }
    for name in ["SSL_CERT_DIR", "TMPDIR"] {
        folders.extend(env::split_paths(&env::var_os(name).unwrap_or_default()));
    }
    folders
}

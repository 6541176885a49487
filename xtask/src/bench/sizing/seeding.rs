//! Creates data folders with many keys, and keeps them for later runs.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::Outcome;
use crate::bench::finding::quoted;
use crate::bench::lab::{Lab, start_program};
use crate::bench::load::Load;
use crate::bench::tenants::tenant_policy;
use crate::run::{output, run};
use crate::server::empty;

/// Returns the name of a folder for [`Lab::resume`] with `keys` keys in one account, whose IDs
/// are in its file `ids`, in any order.
/// Key N has its own policy, three tags and `alias/tenant-N`.
///
/// The keys are created in `TMPDIR`. Each commit waits for the disk, so a tmpfs is faster.
pub(crate) fn seeded(lab: &Lab, keys: u64) -> Outcome<String> {
    let name = format!("sized-{keys}");
    let folder = lab.folder().join(&name);
    let marker = folder.join("complete");
    if !marker.exists() {
        let scratch =
            std::env::temp_dir().join(format!("strongroom-{name}-{}", std::process::id()));
        let created = create(lab, &scratch, keys).and_then(|()| copy(&scratch, &folder));
        let removed = fs::remove_dir_all(&scratch);
        created?;
        removed.map_err(|error| format!("{}: {error}", scratch.display()))?;
        fs::write(&marker, "").map_err(|error| format!("{}: {error}", marker.display()))?;
    }
    Ok(name)
}

/// Replaces the folder `to` with a copy of `from`, and waits until it is on the disk.
pub(super) fn copy(from: &Path, to: &Path) -> Outcome<()> {
    empty(to)?;
    run(Command::new("cp").arg("-aT").arg(from).arg(to))?;
    run(Command::new("sync").arg("--file-system").arg(to))
}

fn create(lab: &Lab, folder: &Path, keys: u64) -> Outcome<()> {
    let server = start_program(&lab.program("strongroom"), folder)?;
    let tags = [
        ("tenant", "tenant-0"),
        ("environment", "production"),
        ("cost-center", "4711"),
    ];
    let tags = tags.map(|(key, value)| format!(r#"{{"TagKey":"{key}","TagValue":"{value}"}}"#));
    let key = format!(
        r#"{{"Description":"Key of tenant-0","Policy":{},"Tags":[{}]}}"#,
        quoted(&tenant_policy("tenant-0")),
        tags.join(",")
    );
    Load::new("CreateAlias", 1)
        .with("--create", key)
        .with(
            "--body",
            r#"{"AliasName":"alias/tenant-0","TargetKeyId":"${key}"}"#,
        )
        .with("--expect", "")
        .with("--calls", 1)
        .prepare(&lab.program("strongroom-load"), &server)?;
    server.stop()?;
    let mut seed = Command::new(lab.program("strongroom-seed"));
    seed.arg("fill")
        .arg(folder.join("data"))
        .arg(lab.program("strongroom"));
    let ids = output(seed.arg(keys.to_string()))?;
    fs::write(folder.join("ids"), ids).map_err(|error| format!("{}: {error}", folder.display()))
}

//! Lists the files of `static/` for `lib.rs`, so that adding one needs no change to Rust code.

use std::error::Error;
use std::io::Write;
use std::path::Path;
use std::{env, fs, io};

const FOLDER: &str = "static";

fn main() -> Result<(), Box<dyn Error>> {
    writeln!(io::stdout(), "cargo::rerun-if-changed={FOLDER}")?;
    let mut paths = Vec::new();
    collect("", &mut paths)?;
    paths.sort();
    let mut table = Vec::new();
    writeln!(table, "&[")?;
    for path in paths {
        let source = format!("/{FOLDER}{path}");
        let source = format!(r#"concat!(env!("CARGO_MANIFEST_DIR"), {source:?})"#);
        writeln!(table, "    ({path:?}, include_bytes!({source})),")?;
    }
    writeln!(table, "]")?;
    let out = env::var_os("OUT_DIR").ok_or("OUT_DIR is not set")?;
    Ok(fs::write(Path::new(&out).join("files.rs"), table)?)
}

/// Adds the URL paths of the files below `prefix`, except hidden files and editor backups.
fn collect(prefix: &str, paths: &mut Vec<String>) -> Result<(), Box<dyn Error>> {
    for entry in fs::read_dir(format!("{FOLDER}{prefix}"))? {
        let entry = entry?;
        let name = entry.file_name();
        let name = name.to_str().ok_or("a file name in static/ is not UTF-8")?;
        if name.starts_with('.') || name.ends_with('~') {
            continue;
        }
        let path = format!("{prefix}/{name}");
        if entry.file_type()?.is_dir() {
            collect(&path, paths)?;
        } else {
            paths.push(path);
        }
    }
    Ok(())
}

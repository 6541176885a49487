//! Writes the API reference into the folder that its argument names.

use std::path::PathBuf;
use std::{env, fs, io};

use strongroom_server::services::reference::pages;

fn main() -> io::Result<()> {
    let folder = env::args_os().nth(1).map(PathBuf::from);
    let folder = folder.ok_or_else(|| io::Error::other("usage: api_reference docs/reference"))?;
    fs::create_dir_all(folder.join("api"))?;
    for page in pages() {
        fs::write(folder.join(page.path), page.text)?;
    }
    Ok(())
}

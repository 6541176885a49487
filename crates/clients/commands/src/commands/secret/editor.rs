//! Runs the user's editor on a secret. The file has a folder of its own, so that the editor's swap
//! and backup files are removed with it.

use std::path::{Path, PathBuf};
use std::{env, fs};

use tokio::runtime::Handle;

use crate::private_folder::PrivateFolder;
use crate::secrets::{Content, VALUE_BYTES_MAX};
use crate::{BoxError, files, platform};

const DEFAULT_EDITOR: &str = if cfg!(windows) { "notepad" } else { "vi" };
/// Vim would keep deleted and copied text in the home folder.
const VIM_OPTIONS: [&str; 5] = [
    "-n",
    "-i",
    "NONE",
    "-c",
    "set noundofile nobackup nowritebackup",
];

/// Removes its folder when it is dropped, or a signal ends the program.
pub(super) struct Editor {
    file: PathBuf,
    _folder: PrivateFolder,
}

impl Editor {
    pub(super) fn prepare(runtime: &Handle, file_name: &str, text: &str) -> Result<Self, BoxError> {
        let folder = PrivateFolder::create("edit", |path| files::remove_when_ended(runtime, path))?;
        let file = folder.path().join(file_name);
        fs::write(&file, text).map_err(|error| files::not_created(&file, &error))?;
        Ok(Self {
            file,
            _folder: folder,
        })
    }

    /// Waits until the editor ends.
    pub(super) fn run(&self) -> Result<(), BoxError> {
        let line = ["VISUAL", "EDITOR"]
            .into_iter()
            .filter_map(env::var_os)
            .find(|line| !line.is_empty())
            .unwrap_or(DEFAULT_EDITOR.into());
        let words = platform::split_command_line(&line.to_string_lossy()).unwrap_or_default();
        let (program, options) = words
            .split_first()
            .ok_or("VISUAL or EDITOR is not a command; check its quotes")?;
        let mut command = platform::command(program);
        if is_vim(program) {
            command.args(VIM_OPTIONS);
        }
        let status = platform::run_in_foreground(command.args(options).arg(&self.file))
            .map_err(|error| format!("cannot run {program}: {error}; set VISUAL to your editor"))?;
        match status.success() {
            true => Ok(()),
            false => Err(format!("{program} failed ({status}); nothing was changed").into()),
        }
    }

    pub(super) fn read(&self) -> Result<Content, BoxError> {
        files::read_secret(&self.file, "the edited file", VALUE_BYTES_MAX).map(Content::of_bytes)
    }
}

/// `vi` and `editor` are often links to Vim.
fn is_vim(program: &str) -> bool {
    let folders = env::var_os("PATH").unwrap_or_default();
    let linked =
        env::split_paths(&folders).find_map(|folder| folder.join(program).canonicalize().ok());
    [Path::new(program)]
        .into_iter()
        .chain(linked.as_deref())
        .filter_map(Path::file_stem)
        .any(|name| {
            ["vim", "nvim", "gvim", "mvim"]
                .iter()
                .any(|vim| name == *vim)
        })
}

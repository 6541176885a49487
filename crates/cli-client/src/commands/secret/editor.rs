//! Runs the user's editor on a secret. The file has a folder of its own, so that the editor's swap
//! and backup files are removed with it.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use strongroom_base::{Env, hex};
use tokio::runtime::Handle;

use crate::secrets::{Content, VALUE_BYTES_MAX};
use crate::{Failed, files, output, platform};

const FOLDER_PREFIX: &str = "strongroom-edit-";
const LOCK: &str = "lock";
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
    folder: PathBuf,
    file: PathBuf,
    /// Shows other processes that the folder is in use.
    lock: Option<File>,
}

impl Editor {
    pub(super) fn prepare(runtime: &Handle, file_name: &str, text: &str) -> Result<Self, Failed> {
        let random = hex::encode(&Env::system().id::<16>());
        let parent = parent_folder()?;
        remove_abandoned(&parent);
        let folder = parent.join(format!("{FOLDER_PREFIX}{random}"));
        files::remove_when_ended(runtime, &folder)?;
        platform::create_private_folder(&folder)
            .map_err(|error| files::not_created(&folder, &error))?;
        let editor = Self {
            lock: lock(&folder).ok(),
            file: folder.join(file_name),
            folder,
        };
        fs::write(&editor.file, text).map_err(|error| files::not_created(&editor.file, &error))?;
        Ok(editor)
    }

    /// Waits until the editor ends.
    pub(super) fn run(&self) -> Result<(), Failed> {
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

    pub(super) fn read(&self) -> Result<Content, Failed> {
        files::read_secret(&self.file, "the edited file", VALUE_BYTES_MAX).map(Content::of_bytes)
    }
}

impl Drop for Editor {
    fn drop(&mut self) {
        // Windows removes no folder with an open file.
        drop(self.lock.take());
        if let Err(error) = fs::remove_dir_all(&self.folder)
            && self.folder.exists()
        {
            output::note(&format!(
                "strongroom: warning: delete {}, which has the secret in plaintext: {error}",
                self.folder.display()
            ));
        }
    }
}

/// The file gets its name only when it is locked.
fn lock(folder: &Path) -> io::Result<File> {
    let draft = folder.join("new");
    let file = File::create(&draft)?;
    file.lock()?;
    fs::rename(draft, folder.join(LOCK))?;
    Ok(file)
}

/// Removes the folders of commands that were killed. Those of other users cannot be opened.
fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let lock = entry.path().join(LOCK);
        let is_abandoned = entry
            .file_name()
            .to_string_lossy()
            .starts_with(FOLDER_PREFIX)
            && lock.is_file()
            && File::open(lock).is_ok_and(|file| file.try_lock().is_ok());
        if is_abandoned && fs::remove_dir_all(entry.path()).is_ok() {
            output::note("strongroom: removed the file of an interrupted edit");
        }
    }
}

/// Only Linux has folders in memory. The user's own is also emptied at logout.
fn parent_folder() -> Result<PathBuf, Failed> {
    if !cfg!(target_os = "linux") {
        return platform::cache_folder();
    }
    let own = env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
    let mut folders = own.into_iter().chain(["/dev/shm".into()]);
    Ok(folders
        .find(|folder| folder.is_absolute() && folder.is_dir())
        .ok_or("set XDG_RUNTIME_DIR to a folder in memory")?)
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

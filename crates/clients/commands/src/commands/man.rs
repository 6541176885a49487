//! `strongroom man`: the manual pages, written from what `--help` tells.

use std::io::Write;
use std::path::PathBuf;

use clap_mangen::Man;

use crate::BoxError;
use crate::output::Standard;

#[derive(clap::Args)]
pub struct Arguments {
    /// Write a page for each command to this folder, such as /usr/local/share/man/man1, instead of
    /// printing the main page
    #[arg(value_name = "DIR")]
    folder: Option<PathBuf>,
}

pub(crate) fn run(arguments: &Arguments, program: clap::Command) -> Result<(), BoxError> {
    // It says what the pages say, and has none.
    let program = program.disable_help_subcommand(true);
    match &arguments.folder {
        Some(folder) => std::fs::create_dir_all(folder)
            .and_then(|()| clap_mangen::generate_to(program, folder))
            .map_err(|error| format!("{}: {error}", folder.display()).into()),
        None => {
            let mut page = Vec::new();
            Man::new(program).render(&mut page)?;
            Ok(Standard.write_all(&page)?)
        }
    }
}

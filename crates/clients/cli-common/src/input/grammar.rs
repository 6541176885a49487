//! Lets every command take the words that its neighbors use for the same action.

use std::ffi::OsString;

use clap::{Arg, ArgAction, Command};

const SYNONYMS: [[&str; 2]; 3] = [
    ["add", "create"],
    ["delete", "remove"],
    ["describe", "show"],
];

/// Adds hidden aliases to the subcommands of `command`, and `-y` to `--yes`, wherever those are free.
/// A removal that asks no question accepts `--yes` too.
pub(super) fn add_synonyms(mut command: Command) -> Command {
    let pairs = SYNONYMS
        .into_iter()
        .flat_map(|[one, other]| [(one, other), (other, one)]);
    for (name, alias) in pairs {
        if command.find_subcommand(alias).is_none() {
            command = command.mut_subcommands(|action| match action.get_name() == name {
                true => action.alias(alias),
                false => action,
            });
        }
    }
    if ["delete", "remove"].contains(&command.get_name())
        && command
            .get_arguments()
            .all(|it| it.get_long() != Some("yes"))
    {
        command = command.arg(
            Arg::new("yes")
                .long("yes")
                .action(ArgAction::SetTrue)
                .hide(true),
        );
    }
    let is_free = command
        .get_arguments()
        .all(|it| it.get_short() != Some('y'));
    command
        .mut_args(
            |argument| match is_free && argument.get_long() == Some("yes") {
                true => argument.short_alias('y'),
                false => argument,
            },
        )
        .mut_subcommands(add_synonyms)
}

/// Moves a leading `--profile NAME`, as the AWS CLI takes it, behind the command's other options.
pub(super) fn move_profile_to_end(words: &mut [OsString]) {
    let count = match words.get(1).and_then(|word| word.to_str()) {
        Some("--profile") => 2,
        Some(word) if word.starts_with("--profile=") => 1,
        _ => return,
    };
    let end = words.iter().position(|word| word == "--");
    let end = end.unwrap_or(words.len());
    if let Some(options) = words.get_mut(1..end).filter(|it| it.len() > count) {
        options.rotate_left(count);
    }
}

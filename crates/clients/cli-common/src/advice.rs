//! Directs the commands in this program's advice to the server and Region that its own arguments
//! have selected. Variables and logins need no options, because they also apply to the next command.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use clap::{Arg, Command};
use strongroom_base::command::Target;

/// The names and values of the options that select a server.
pub type Options = Vec<(&'static str, String)>;

static GRAMMAR: OnceLock<fn() -> Command> = OnceLock::new();
static SELECTED: OnceLock<Options> = OnceLock::new();

/// Notes the command line of this program. Only the first call has an effect.
pub(crate) fn note_grammar(grammar: fn() -> Command) {
    GRAMMAR.get_or_init(|| grammar);
}

/// Notes the options that later advice repeats. Only the first call has an effect.
pub fn select(options: Options) {
    SELECTED.get_or_init(|| options);
}

/// Returns the options that [`select`] has noted.
pub fn selected() -> Options {
    SELECTED.get().cloned().unwrap_or_default()
}

/// Adds the selected options to each command in `text`.
pub fn directed(text: &str) -> String {
    let options = selected();
    // Most texts have no command, and need not pay for the grammar.
    match options.is_empty() || !(text.contains("strongroom ") || text.contains("aws ")) {
        true => text.to_owned(),
        false => target(options).direct(text),
    }
}

/// Returns the server that `options` select for the commands of this program.
pub fn target(options: Options) -> Target {
    let mut grammar = BTreeMap::new();
    if let Some(program) = GRAMMAR.get() {
        add_subcommands(&mut grammar, "", &program(), &[]);
    }
    Target { options, grammar }
}

fn add_subcommands(
    grammar: &mut BTreeMap<String, Vec<String>>,
    parent_words: &str,
    parent: &Command,
    inherited: &[&Arg],
) {
    for command in parent.get_subcommands() {
        let words = format!("{parent_words}{}", command.get_name());
        let mut arguments =
            Vec::from_iter(command.get_arguments().chain(inherited.iter().copied()));
        let names = arguments.iter().filter_map(|argument| argument.get_long());
        grammar.insert(words.clone(), names.map(str::to_owned).collect());
        arguments.retain(|argument| argument.is_global_set());
        add_subcommands(grammar, &format!("{words} "), command, &arguments);
    }
}

//! The layout of `--help`: commands in groups, and examples. clap has no headings for subcommands,
//! so the list of commands is written into a help template. The command tree stays complete for
//! completions and manual pages.

use clap::Command;
use clap::builder::Styles;

/// The headings of `strongroom --help`, each with its commands.
pub const GROUPS: [(&str, &[&str]); 8] = [
    (
        "Use keys and secrets",
        &[
            "key",
            "alias",
            "encrypt",
            "decrypt",
            "reencrypt",
            "sign",
            "verify",
            "secret",
            "parameter",
            "run",
            "whoami",
            "login",
            "logout",
            "profile",
        ],
    ),
    (
        "Give access",
        &[
            "user", "group", "role", "allow", "revoke", "access", "approve", "approver",
        ],
    ),
    ("Certificates, disks and HSMs", &["ca", "disk", "cloudhsm"]),
    ("Audit", &["explain", "audit", "report", "usage"]),
    (
        "Run a server",
        &[
            "dev",
            "setup",
            "init",
            "serve",
            "config",
            "tls",
            "provider",
            "unseal",
            "seal",
            "zeroize",
            "slot",
            "encrypt-secret",
            "status",
            "webhook",
            "upgrade",
            "account",
            "domain",
        ],
    ),
    (
        "Recover",
        &[
            "backup", "recover", "restore", "anchor", "resume", "promote",
        ],
    ),
    ("Clusters", &["node", "join", "move"]),
    (
        "Integrations",
        &[
            "s3",
            "kmip",
            "kubernetes",
            "vault-plan",
            "vault-token",
            "credentials",
            "env",
            "completions",
            "man",
        ],
    ),
];

/// Commands that only a guide or another command leads to. `strongroom help NAME` describes them.
pub const UNLISTED: [&str; 5] = ["credentials", "encrypt-secret", "env", "init", "man"];

/// Extends clap's builder, so that `#[command(group_commands())]` can see the derived subcommands.
pub trait GroupCommands {
    /// Lists the subcommands under the headings of [`GROUPS`].
    fn group_commands(self) -> Self;
}

impl GroupCommands for Command {
    fn group_commands(self) -> Self {
        let template = template(&self);
        self.help_template(template).mut_subcommands(|command| {
            let position = all_commands().position(|name| name == command.get_name());
            command.display_order(position.unwrap_or(usize::MAX))
        })
    }
}

/// Returns the section that ends the help of a command, with one example on each line.
pub fn examples(lines: &[&str]) -> String {
    format!("{}\n  {}", heading("Examples"), lines.join("\n  "))
}

/// Returns the commands of the server's program, which include those of the client.
pub fn all_commands() -> impl Iterator<Item = &'static str> {
    GROUPS.iter().flat_map(|(_, names)| names.iter().copied())
}

fn template(program: &Command) -> String {
    let literal = *Styles::styled().get_literal();
    let lengths = program
        .get_subcommands()
        .map(|command| command.get_name().len());
    let width = lengths.max().unwrap_or(0);
    let mut text = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
    for (title, names) in GROUPS {
        let mut commands = names
            .iter()
            .filter(|name| !UNLISTED.contains(name))
            .filter_map(|name| program.find_subcommand(name))
            .peekable();
        if commands.peek().is_some() {
            text.push_str(&format!("\n{}\n", heading(title)));
        }
        for command in commands {
            let (name, about) = (command.get_name(), command.get_about());
            let about = about.map(ToString::to_string).unwrap_or_default();
            text.push_str(&format!("  {literal}{name:width$}{literal:#}  {about}\n"));
        }
    }
    text.push_str(&format!("\n{}\n", heading("Options")));
    text.push_str("{options}\n\n");
    text.push_str("Run `strongroom help COMMAND` for the options of a command.");
    text
}

/// clap removes the escape sequences when the output is not a terminal.
fn heading(title: &str) -> String {
    let header = *Styles::styled().get_header();
    format!("{header}{title}:{header:#}")
}

//! `strongroom completions`: the script with which a shell completes our commands.

mod names;

use std::io::Write;

use clap_complete::Shell;

use crate::BoxError;
use crate::output::Standard;

/// The first line of the generated function in Bash and Zsh, after which their hooks go.
const FUNCTION: &str = "_strongroom() {\n";
// The line goes through a pipe, because other users can read arguments.
const BASH_HOOK: &str = r#"    local typed="${COMP_WORDS[*]:0:COMP_CWORD+1}" IFS=$' \t\n'
    [[ -z ${COMP_LINE-} ]] || typed=${COMP_LINE:0:COMP_POINT}
    COMPREPLY=($(printf %s "$typed" | "$1" completions bash --names 2>/dev/null))
    [[ ${#COMPREPLY[@]} -eq 0 ]] || return 0
"#;
const ZSH_HOOK: &str = r#"    local -a names
    names=($(print -rn -- "${words[1,CURRENT]}" | $words[1] completions zsh --names 2>/dev/null))
    if (( $#names )); then
        compset -P '*='
        compadd -a names
        return
    fi
"#;
const POWERSHELL_FUNCTION: &str = "$commandAst, $cursorPosition)\n";
const POWERSHELL_HOOK: &str = r#"
    $length = $cursorPosition - $commandAst.Extent.StartOffset
    $typed = $commandAst.Extent.Text.PadRight($length).Substring(0, $length)
    $names = try { $typed | strongroom completions powershell --names 2>$null } catch {}
    if ($names) {
        return $names | ForEach-Object { ($wordToComplete -replace '[^=]*$') + $_ }
    }
"#;
const FISH_HOOK: &str = "-a '(commandline -cp | strongroom completions fish --names 2>/dev/null)'";

#[derive(clap::Args)]
pub struct Arguments {
    /// The shell to generate the script for
    #[arg(value_name = "SHELL")]
    shell: Shell,
    /// Print the names that complete the command line on standard input
    #[arg(long, hide = true)]
    names: bool,
}

pub(crate) fn run(arguments: &Arguments, mut program: clap::Command) -> Result<(), BoxError> {
    if arguments.names {
        return names::print(program);
    }
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut program, "strongroom", &mut script);
    let script = String::from_utf8(script)?;
    let insert = |after: &str, hook: &str| script.replacen(after, &format!("{after}{hook}"), 1);
    let script = match arguments.shell {
        Shell::Bash => insert(FUNCTION, BASH_HOOK),
        Shell::Zsh => insert(FUNCTION, ZSH_HOOK),
        Shell::PowerShell => insert(POWERSHELL_FUNCTION, POWERSHELL_HOOK),
        Shell::Fish => {
            // Fish completes the value of an option only from that option's own rule.
            let rule = |line: &str| match line.contains(" -l key ") || line.contains(" -l secret ")
            {
                true => format!("{line} {FISH_HOOK}\n"),
                false => format!("{line}\n"),
            };
            let rules: String = script.lines().map(rule).collect();
            format!("{rules}complete -c strongroom {FISH_HOOK}\n")
        }
        _ => script,
    };
    Ok(Standard.write_all(script.as_bytes())?)
}

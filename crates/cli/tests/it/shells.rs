//! What shells and `man` are given: scripts that bash takes and that complete, pages that render.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::{program, scratch};

/// Sources a script in a bash without any other, and prints what it completes the words to.
const COMPLETE: &str = r#"
    source "$1"; shift
    function=$(complete -p strongroom | sed -E 's/.* -F ([^ ]+).*/\1/')
    COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1))
    "$function" strongroom "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD - 1]}"
    echo "${COMPREPLY[*]}"
"#;

fn run(command: &mut Command) -> String {
    let ended = command.output().unwrap();
    let stderr = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.success(), "{command:?}: {stderr}");
    assert_eq!(stderr, "", "{command:?}");
    String::from_utf8(ended.stdout).unwrap()
}

fn completed(script: &Path, words: &[&str]) -> String {
    let mut bash = Command::new("bash");
    bash.args(["--norc", "-c", COMPLETE, "bash"]).arg(script);
    run(bash.arg("strongroom").args(words)).trim().to_owned()
}

#[test]
fn bash_completes_commands_options_and_values() {
    let (folder, _) = scratch();
    let script = folder.path().join("strongroom.bash");
    fs::write(&script, program().run(["completions", "bash"]).succeeded()).unwrap();
    run(Command::new("bash").arg("-n").arg(&script));
    for (words, wanted) in [
        (&["de"][..], "decrypt dev"),
        (&["dev", "--eph"], "--ephemeral"),
        (&["dev", "--log-format", "j"], "json"),
        (&["account", "guard"], "guardrail"),
        // Nobody starts the key process by hand.
        (&["hs"], ""),
    ] {
        assert_eq!(completed(&script, words), wanted, "{words:?}");
    }
}

#[test]
fn every_shell_has_a_script() {
    for shell in ["bash", "elvish", "fish", "powershell", "zsh"] {
        let script = program().run(["completions", shell]).succeeded();
        assert!(script.contains("ephemeral"), "{shell}");
        let has_hook = script.contains(&format!("completions {shell} --names"));
        assert_eq!(has_hook, shell != "elvish", "{shell}");
    }
    assert!(
        program()
            .run(["completions", "sh"])
            .failed()
            .contains("bash")
    );
}

#[test]
fn the_manual_has_a_page_for_each_command() {
    let (folder, _) = scratch();
    let first = program().run(["man"]).succeeded();
    let pages = folder.path().join("man/man1");
    program().run(["man", pages.to_str().unwrap()]).succeeded();
    let page = |name: &str| fs::read_to_string(pages.join(name)).unwrap();
    assert_eq!(page("strongroom.1"), first);
    assert!(page("strongroom-dev.1").contains("\\-\\-ephemeral"));
    assert!(page("strongroom-account-guardrail-set.1").contains("guardrail"));
    assert!(!folder.path().join("strongroom-hsm.1").exists());
}

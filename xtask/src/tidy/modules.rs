//! Checks imports between modules: the core and the server are layered, and no import cycle in a
//! listed crate has more than two modules. Resolves `use` declarations and paths, but ignores
//! macros and tests.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use super::files;
use crate::Outcome;
use crate::run::root;

/// The folders of `crates/` that are checked for import cycles, besides every service, each with
/// the order of its layers if it has one.
const CRATES: &[(&str, Option<&[&str]>)] = &[
    ("cli", None),
    ("clients/commands", None),
    ("clients/hsm-cli", None),
    ("clients/hsm-client", None),
    ("clients/pkcs11", None),
    ("daemon/admin", None),
    ("daemon/core", Some(CORE)),
    ("daemon/server", Some(SERVER)),
    ("gateways/s3-gateway", None),
    ("keys/hsm", None),
    ("keys/key-protocol", None),
];

/// The modules of the core, from the lowest: each may use those before it (ARCHITECTURE.md).
const CORE: &[&str] = &[
    "threads",
    "metrics",
    "key_process",
    "nodes",
    "restriction",
    "failure",
    "page_tokens",
    "operation",
    "storage_priority",
    "storage",
    "tags",
    "held_work",
    "state",
    "audit",
    "usage",
    "keys",
    "identity",
    "unsealed",
    "runner",
    "protection",
    "call",
    "access",
    "dependents",
    "harm",
    "request",
    "gathering",
    "domain",
    "resumption",
    "timers",
];
/// The same for the server.
const SERVER: &[&str] = &[
    "accounts",
    "listening",
    "services",
    "server",
    "protocol",
    "xks_proxy",
    "development",
    "http",
];
/// What stands beside the order: entry points for tests, and the catalog, which `Core` holds and
/// whose handlers take a `Core`.
const OUTSIDE: &[&str] = &["catalog", "fuzzing", "workbench"];

/// The most modules that may use each other in a circle.
const CIRCLE_MAX: usize = 2;

/// The path of a module or item from the root of its crate.
type Name = Vec<String>;

/// A module that uses another, and in which line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Use {
    from: Name,
    to: Name,
    line: usize,
}

/// Returns the layering violations and import cycles.
pub(super) fn check() -> Outcome<Vec<String>> {
    let mut found = Vec::new();
    for (name, order) in CRATES {
        found.extend(problems(name, &sources(name)?, *order));
    }
    let read = |error| format!("crates/services: {error}");
    for entry in fs::read_dir(root().join("crates/services")).map_err(read)? {
        let name = format!("services/{}", entry.map_err(read)?.file_name().display());
        found.extend(problems(&name, &sources(&name)?, None));
    }
    Ok(found)
}

/// Returns the modules of the crate `name`, each with its text.
fn sources(name: &str) -> Outcome<Vec<(Name, String)>> {
    let folder = root().join("crates").join(name).join("src");
    let mut sources = Vec::new();
    for path in files(&folder)? {
        let name = path.strip_prefix(&folder).map(module).unwrap_or_default();
        if path.extension().is_none_or(|kind| kind != "rs") || is_apart(&name) {
            continue;
        }
        let text =
            fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        sources.push((name, text));
    }
    Ok(sources)
}

/// The module that is in the file `path`; nothing for the root.
fn module(path: &Path) -> Name {
    let path = path.with_extension("");
    let parts = path.iter().map(|part| part.to_string_lossy().into_owned());
    parts
        .filter(|part| part != "lib" && part != "main")
        .collect()
}

/// Whether what a module uses is nobody's concern.
fn is_apart(module: &[String]) -> bool {
    let is_outside = |first: &String| OUTSIDE.contains(&first.as_str());
    module.first().is_none_or(is_outside) || module.iter().any(|part| part.ends_with("tests"))
}

fn problems(name: &str, sources: &[(Name, String)], order: Option<&[&str]>) -> Vec<String> {
    let modules: BTreeSet<&Name> = sources.iter().map(|(name, _)| name).collect();
    let found = sources.iter().flat_map(|(name, text)| uses(name, text));
    let uses: BTreeSet<Use> = found
        .map(|found| Use {
            to: module_of(found.to, &modules),
            ..found
        })
        .collect();
    let mut problems = order.map_or_else(Vec::new, |order| out_of_order(&uses, &modules, order));
    problems.extend(circles(name, &uses));
    problems
}

/// The module that an item is in.
fn module_of(mut item: Name, modules: &BTreeSet<&Name>) -> Name {
    while !item.is_empty() && !modules.contains(&item) {
        item.pop();
    }
    item
}

fn out_of_order(uses: &BTreeSet<Use>, modules: &BTreeSet<&Name>, order: &[&str]) -> Vec<String> {
    let place = |name: &Name| order.iter().position(|known| Some(*known) == first(name));
    let firsts: BTreeSet<&str> = modules.iter().filter_map(|name| first(name)).collect();
    let unknown = firsts.into_iter().filter(|first| !order.contains(first));
    let unknown = unknown
        .map(|first| format!("{first} has no place in the order of xtask/src/tidy/modules.rs"));
    let upward = uses
        .iter()
        .filter(|found| place(&found.from) < place(&found.to));
    let upward = upward.map(|found| {
        let (from, to) = (found.from.join("::"), found.to.join("::"));
        format!(
            "{from}, line {}, must not use {to}: it stands above",
            found.line
        )
    });
    unknown.chain(upward).collect()
}

fn first(name: &Name) -> Option<&str> {
    name.first().map(String::as_str)
}

/// The circles of too many modules, in every folder: a module there stands for all that is in it.
fn circles(name: &str, uses: &BTreeSet<Use>) -> Vec<String> {
    let mut folders: BTreeMap<&[String], BTreeMap<&str, BTreeSet<&str>>> = BTreeMap::new();
    for found in uses {
        let same = found.from.iter().zip(&found.to);
        let common = same.take_while(|(one, other)| one == other).count();
        let (folder, _) = found.from.split_at(common);
        if let (Some(from), Some(to)) = (found.from.get(common), found.to.get(common)) {
            let graph = folders.entry(folder).or_default();
            graph.entry(from).or_default().insert(to);
        }
    }
    let mut problems = Vec::new();
    for (folder, graph) in &folders {
        let mut told: BTreeSet<&str> = BTreeSet::new();
        for module in graph.keys() {
            let ahead = reached(graph, module);
            let circle = ahead
                .into_iter()
                .filter(|other| reached(graph, other).contains(module));
            let circle: Vec<&str> = circle.collect();
            if circle.len() > CIRCLE_MAX && !told.contains(module) {
                let place = [&[name.to_owned()], *folder].concat().join("::");
                let modules = circle.join(", ");
                problems.push(format!(
                    "modules of {place} use each other in a circle: {modules}"
                ));
                told.extend(circle);
            }
        }
    }
    problems
}

/// Everything that `module` uses, itself or through others.
fn reached<'m>(graph: &BTreeMap<&'m str, BTreeSet<&'m str>>, module: &str) -> BTreeSet<&'m str> {
    let used = |module: &str| graph.get(module).into_iter().flatten().copied();
    let mut next: Vec<&str> = used(module).collect();
    let mut reached = BTreeSet::new();
    while let Some(module) = next.pop() {
        if reached.insert(module) {
            next.extend(used(module));
        }
    }
    reached
}

/// What the module `name` with this text uses of its crate.
fn uses(name: &Name, text: &str) -> Vec<Use> {
    let words = words(text);
    let (mut found, mut at) = (Vec::new(), 0);
    while let Some((word, line)) = words.get(at) {
        let follows = at.checked_sub(1).and_then(|before| words.get(before));
        let is_path = matches!(*word, "crate" | "super" | "self");
        let is_start = is_path && follows.is_none_or(|(before, _)| *before != "::");
        if is_start && words.get(at + 1).is_some_and(|(next, _)| *next == "::") {
            let mut ends = Vec::new();
            at = tree(&words, at, &Vec::new(), &mut ends);
            let all = ends.into_iter().filter_map(|path| absolute(name, &path));
            found.extend(all.map(|to| Use {
                from: name.clone(),
                to,
                line: *line,
            }));
        } else {
            at += 1;
        }
    }
    found
}

/// Reads a path or a tree of them that begins at `at`, adds them to `ends`, and tells where it is over.
fn tree(words: &[(&str, usize)], mut at: usize, before: &[String], ends: &mut Vec<Name>) -> usize {
    let mut path = before.to_vec();
    while let Some((word, _)) = words.get(at) {
        if *word == "{" {
            at += 1;
            while words.get(at).is_some_and(|(word, _)| *word != "}") {
                at = tree(words, at, &path, ends).max(at + 1);
                // After a name that it gets here, and the comma.
                while words
                    .get(at)
                    .is_some_and(|(word, _)| !matches!(*word, "," | "}"))
                {
                    at += 1;
                }
                at += usize::from(words.get(at).is_some_and(|(word, _)| *word == ","));
            }
            return at + 1;
        }
        path.push((*word).to_owned());
        at += 1;
        match words.get(at) {
            Some(("::", _)) => at += 1,
            _ => break,
        }
    }
    ends.push(path);
    at
}

/// The same path from the root of the crate; nothing for the root itself.
fn absolute(module: &Name, path: &[String]) -> Option<Name> {
    let mut base = match path.first()?.as_str() {
        "crate" => Vec::new(),
        _ => module.clone(),
    };
    for part in path {
        match part.as_str() {
            "crate" | "self" | "*" => {}
            "super" => drop(base.pop()),
            _ => base.push(part.clone()),
        }
    }
    Some(base).filter(|base| !base.is_empty())
}

/// The words and marks of a source that paths are made of, each with its line. Leaves out comments, texts, and everything from the
/// first tests on that stand in the file itself.
fn words(text: &str) -> Vec<(&str, usize)> {
    let mut words = Vec::new();
    for (line, number) in text.lines().zip(1..) {
        if line.starts_with("mod tests {") {
            break;
        }
        let code = line.split("//").next().unwrap_or_default();
        for code in code.split('"').step_by(2) {
            words.extend(words_of(code).map(|word| (word, number)));
        }
    }
    words
}

fn words_of(code: &str) -> impl Iterator<Item = &str> {
    let mut rest = code;
    std::iter::from_fn(move || {
        rest = rest.trim_start();
        let is_word = |letter: char| letter.is_alphanumeric() || letter == '_';
        let end = match rest.find(|letter| !is_word(letter)) {
            Some(0) if rest.starts_with("::") => 2,
            Some(0) => rest.chars().next()?.len_utf8(),
            Some(end) => end,
            None => rest.len(),
        };
        let (word, after) = rest.split_at(end);
        rest = after;
        Some(word).filter(|word| !word.is_empty())
    })
}

#[cfg(test)]
mod tests {
    use super::{problems, uses};

    /// The problems of modules with these sources, when `a` stands below `b` and `b` below `c`.
    fn check(sources: &[(&str, &str)], expected: &[&str]) {
        let named = |name: &str| name.split("::").map(str::to_owned).collect();
        let sources: Vec<_> = sources
            .iter()
            .map(|(name, text)| (named(name), (*text).to_owned()))
            .collect();
        assert_eq!(
            problems("server", &sources, Some(&["a", "b", "c"])),
            expected,
            "{sources:?}"
        );
    }

    #[test]
    fn folders_use_what_stands_below_them() {
        check(
            &[
                ("a", ""),
                ("b", "use crate::a::X;"),
                ("c", "crate::b::f(super::a::Y)"),
            ],
            &[],
        );
        check(
            &[("a", "//! A.\nuse crate::{\n    b::X,\n};"), ("b", "")],
            &["a, line 2, must not use b: it stands above"],
        );
        check(
            &[
                ("a::x", "fn f() { crate::c::y::g() }"),
                ("c", ""),
                ("c::y", ""),
            ],
            &["a::x, line 1, must not use c::y: it stands above"],
        );
        check(
            &[("d", "")],
            &["d has no place in the order of xtask/src/tidy/modules.rs"],
        );
        // Neither comments nor texts nor tests use anything.
        check(
            &[
                (
                    "a",
                    "// crate::b::X\n\"crate::b::X\";\nmod tests {\n    use crate::b::X;\n}",
                ),
                ("b", ""),
            ],
            &[],
        );
    }

    #[test]
    fn a_planted_circle_is_found() {
        let two = [
            ("a::x", "use super::y::Y;"),
            ("a::y", "use crate::a::x::X;"),
        ];
        check(&two, &[]);
        let three = [
            ("a::x", "use crate::a::{y::{self, Y as Z}, W};"),
            ("a::y", "fn f() { super::z::deep::g() }"),
            ("a::z", ""),
            ("a::z::deep", "use super::super::x::X;"),
        ];
        check(
            &three,
            &["modules of server::a use each other in a circle: x, y, z"],
        );
    }

    #[test]
    fn crates_without_layers_are_checked_for_cycles() {
        let sources = [("x", "y"), ("y", "z"), ("z", "x")]
            .map(|(from, to)| (vec![from.to_owned()], format!("use crate::{to}::T;")));
        assert_eq!(
            problems("s3", &sources, None),
            ["modules of s3 use each other in a circle: x, y, z"]
        );
    }

    #[test]
    fn trees_of_paths_are_read() {
        let text = "pub(crate) use crate::{a::{self, b::{C, D as E}}, f::*};";
        let found = uses(&vec!["m".to_owned()], text);
        let found: Vec<String> = found.iter().map(|found| found.to.join("::")).collect();
        assert_eq!(found, ["a", "a::b::C", "a::b::D", "f"]);
    }
}

//! Decides what Vault's policies certainly allow. Rules with the same pattern merge, and of those that
//! match a path only the one with the highest priority counts (Vault's manual, "Priority matching").

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::hcl::{self, Members, Node};

const DENY: &str = "deny";

/// A `path` block of a policy.
#[derive(Clone, Debug)]
pub(super) struct Rule {
    pub policy: String,
    /// As the policy has it, without a leading slash.
    pub path: String,
    pub capabilities: BTreeSet<String>,
    /// Whether it has conditions, such as `allowed_parameters`. It then counts as a denial.
    pub is_conditional: bool,
    /// Whether every token of the role has it. Any other rule can only take away.
    pub is_certain: bool,
}

/// One path, or all paths below a folder, which ends with a slash.
#[derive(Clone, Copy)]
pub(super) enum Target<'t> {
    Path(&'t str),
    Below(&'t str),
}

/// How much of a target a rule matches.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    Nothing,
    Part,
    All,
}

/// The rules of a role.
pub(super) struct Acl(pub Vec<Rule>);

/// Returns the rules of a policy, unless a part of it cannot be read.
pub(super) fn parse(policy: &str, text: &str) -> Option<Vec<Rule>> {
    let mut rules = Vec::new();
    for (name, node) in hcl::parse(text)? {
        match name.as_str() {
            "name" => {}
            "path" => {
                for (path, settings) in members(node)? {
                    let Node::Block(settings) = settings else {
                        return None;
                    };
                    rules.push(Rule::of(policy, &path, settings)?);
                }
            }
            _ => return None,
        }
    }
    Some(rules)
}

/// JSON may have a list of blocks in place of one.
fn members(node: Node) -> Option<Members> {
    match node {
        Node::Block(members) => Some(members),
        Node::List(blocks) => {
            let blocks: Option<Vec<Members>> = blocks.into_iter().map(members).collect();
            Some(blocks?.into_iter().flatten().collect())
        }
        Node::Text(_) => None,
    }
}

impl Acl {
    /// Returns whether every token of the role has `capability` on all of `target`.
    pub(super) fn allows(&self, target: Target<'_>, capability: &str) -> bool {
        let rules = self.0.iter();
        let covering = rules.filter(|rule| rule.counts() && rule.reach(target) == Reach::All);
        let Some(least) = covering.map(Rule::priority).max() else {
            return false;
        };
        // On a part of the target, any of these can be the one that decides.
        let mut deciding = self.0.iter();
        deciding.all(|rule| {
            let is_idle = rule.priority() < least || rule.reach(target) == Reach::Nothing;
            is_idle || self.gives(rule, capability)
        })
    }

    /// Returns whether a rule withholds a part of `target` on purpose.
    pub(super) fn denies(&self, target: Target<'_>, capability: &str) -> bool {
        let is_denial = |rule: &Rule| rule.is_denial() && rule.reach(target) != Reach::Nothing;
        self.0.iter().any(is_denial) && !self.allows(target, capability)
    }

    /// Returns whether `rule` gives `capability`, together with those that it certainly merges with.
    fn gives(&self, rule: &Rule, capability: &str) -> bool {
        let others = self.0.iter();
        let others = others.filter(|other| other.is_certain && other.path == rule.path);
        let mut merged = others.chain([rule]);
        !merged.clone().any(Rule::is_denial)
            && merged.any(|rule| rule.capabilities.contains(capability))
    }
}

impl Rule {
    /// Returns the stand-in for a policy that cannot be read, and so may deny anything.
    pub(super) fn unknown(policy: &str) -> Self {
        Self {
            policy: policy.to_owned(),
            path: "{{unknown}}".to_owned(),
            capabilities: BTreeSet::from([DENY.to_owned()]),
            is_conditional: false,
            is_certain: true,
        }
    }

    fn of(policy: &str, path: &str, settings: Members) -> Option<Self> {
        let mut rule = Self {
            path: path.strip_prefix('/').unwrap_or(path).to_owned(),
            capabilities: BTreeSet::new(),
            ..Self::unknown(policy)
        };
        for (name, value) in settings {
            let words: Vec<String> = match (name.as_str(), value) {
                ("comment", _) => continue,
                ("capabilities", Node::List(items)) => {
                    let text = |item| match item {
                        Node::Text(text) => Some(text),
                        Node::List(_) | Node::Block(_) => None,
                    };
                    items.into_iter().map(text).collect::<Option<_>>()?
                }
                // The syntax of Vault's first releases.
                ("policy", Node::Text(level)) => match level.as_str() {
                    "read" => "read list",
                    "write" | "sudo" => "create read update delete list",
                    _ => DENY,
                }
                .split(' ')
                .map(str::to_owned)
                .collect(),
                _ => {
                    rule.is_conditional = true;
                    continue;
                }
            };
            // Which of two lists counts depends on the release.
            rule.is_conditional |= !rule.capabilities.is_empty();
            rule.capabilities.extend(words);
        }
        Some(rule)
    }

    /// Returns whether the path depends on the identity of a token.
    pub(super) fn is_templated(&self) -> bool {
        self.path.contains("{{")
    }

    pub(super) fn is_denial(&self) -> bool {
        self.is_conditional || self.capabilities.contains(DENY)
    }

    /// Returns whether it can give anything.
    pub(super) fn counts(&self) -> bool {
        self.is_certain && !self.is_templated()
    }

    /// Returns the pattern without a final wildcard, and whether it had one. A template may stand for
    /// any text.
    pub(super) fn pattern(&self) -> (&str, bool) {
        let start = self.path.split_once("{{").map(|(start, _)| start);
        match start.or(self.path.strip_suffix('*')) {
            Some(start) => (start, true),
            None => (&self.path, false),
        }
    }

    pub(super) fn reach(&self, target: Target<'_>) -> Reach {
        let (pattern, is_prefix) = self.pattern();
        let (path, is_folder) = match target {
            Target::Path(path) => (path, false),
            Target::Below(folder) => (folder, true),
        };
        let (mut wanted, mut found) = (pattern.split('/').peekable(), path.split('/').peekable());
        while let Some(want) = wanted.next() {
            let Some(segment) = found.next() else {
                return Reach::Nothing;
            };
            let is_open = is_prefix && wanted.peek().is_none();
            // The last segment of a folder is empty, and stands for the rest of any path.
            if is_folder && found.peek().is_none() {
                return match is_open && want.is_empty() {
                    true => Reach::All,
                    false => Reach::Part,
                };
            }
            if !(want == "+" || want == segment || is_open && segment.starts_with(want)) {
                return Reach::Nothing;
            }
        }
        match is_prefix || found.next().is_none() {
            true => Reach::All,
            false => Reach::Nothing,
        }
    }

    /// A template may give any priority, so it gets the highest.
    fn priority(&self) -> (bool, usize, bool, Reverse<usize>, usize, &str) {
        let (pattern, is_prefix) = self.pattern();
        let wildcards = pattern.split('/').filter(|segment| *segment == "+").count();
        let first_wildcard = match (wildcards, is_prefix) {
            (0, false) => usize::MAX,
            (0, true) => pattern.len(),
            _ => pattern.find('+').unwrap_or_default(),
        };
        (
            self.is_templated(),
            first_wildcard,
            !is_prefix,
            Reverse(wildcards),
            pattern.len(),
            pattern,
        )
    }
}

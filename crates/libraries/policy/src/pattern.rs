//! Wildcard patterns of the policy language: `*` is any run of characters, `?` any one. Matching
//! takes at most the length of the pattern times the length of the text in steps.

/// One element of a pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Symbol {
    /// `*`.
    Run,
    /// `?`.
    One,
    /// A literal character. A `*` that comes from a variable is literal too.
    Char(char),
}

/// An action pattern. It records whether it has wildcards, so that decisions need not scan for
/// them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ActionPattern {
    text: Box<str>,
    is_literal: bool,
}

impl ActionPattern {
    pub(crate) fn new(text: &str) -> Self {
        Self {
            text: text.into(),
            is_literal: is_literal(text),
        }
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.text
    }

    pub(crate) fn matches(&self, action: &str) -> bool {
        if self.is_literal {
            // Most policies use the action's own spelling, and the exact comparison is faster.
            return *self.text == *action || self.text.eq_ignore_ascii_case(action);
        }
        matches_ignoring_case(&self.text, action)
    }
}

/// The symbols of a pattern as written.
pub(crate) fn symbols(pattern: &str) -> impl Iterator<Item = Symbol> + Clone {
    pattern.chars().map(|character| match character {
        '*' => Symbol::Run,
        '?' => Symbol::One,
        other => Symbol::Char(other),
    })
}

/// Returns whether all of `text` matches `pattern`. `same` compares a character of the pattern with
/// one of the text.
pub(crate) fn fits<P>(mut pattern: P, text: &str, same: fn(char, char) -> bool) -> bool
where
    P: Iterator<Item = Symbol> + Clone,
{
    let mut text = text.chars();
    // The backtracking point after the last `*`. On a mismatch, that `*` consumes one more
    // character.
    let mut retry: Option<(P, std::str::Chars<'_>)> = None;
    loop {
        match (pattern.next(), text.clone().next()) {
            (Some(Symbol::Run), _) => retry = Some((pattern.clone(), text.clone())),
            (Some(wanted), Some(found)) if is(wanted, found, same) => {
                text.next();
            }
            (None, None) => return true,
            _ => {
                let Some((after_star, taken)) = &mut retry else {
                    return false;
                };
                if taken.next().is_none() {
                    return false;
                }
                pattern = after_star.clone();
                text = taken.clone();
            }
        }
    }
}

fn is(wanted: Symbol, found: char, same: fn(char, char) -> bool) -> bool {
    match wanted {
        Symbol::Char(wanted) => same(wanted, found),
        Symbol::One | Symbol::Run => true,
    }
}

/// Returns whether all of `text` matches `pattern`, case-sensitively.
pub fn matches(pattern: &str, text: &str) -> bool {
    if is_literal(pattern) {
        return pattern == text;
    }
    if let Some(prefix) = literal_prefix(pattern) {
        return text.starts_with(prefix);
    }
    fits(symbols(pattern), text, |wanted, found| wanted == found)
}

/// Returns whether all of `text` matches `pattern`, ignoring ASCII case, as actions are compared.
pub(crate) fn matches_ignoring_case(pattern: &str, text: &str) -> bool {
    if is_literal(pattern) {
        return pattern.eq_ignore_ascii_case(text);
    }
    if let Some(prefix) = literal_prefix(pattern) {
        let start = text.get(..prefix.len());
        return start.is_some_and(|start| start.eq_ignore_ascii_case(prefix));
    }
    fits(symbols(pattern), text, |wanted, found| {
        wanted.eq_ignore_ascii_case(&found)
    })
}

/// Returns whether `pattern` has no wildcards, which is the common case.
fn is_literal(pattern: &str) -> bool {
    !pattern.bytes().any(|byte| matches!(byte, b'*' | b'?'))
}

/// Returns the text before a final `*`, if that is the only wildcard, as in `kms:*`.
fn literal_prefix(pattern: &str) -> Option<&str> {
    pattern.strip_suffix('*').filter(|start| is_literal(start))
}

/// Returns whether `pattern` consists only of `*`, and so matches everything.
pub(crate) fn is_everything(pattern: &str) -> bool {
    !pattern.is_empty() && pattern.bytes().all(|byte| byte == b'*')
}

#[cfg(test)]
mod tests;

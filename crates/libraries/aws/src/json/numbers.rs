//! The numbers of a JSON text as they were written: serde_json tells no more of one than the nearest double, unless it is a
//! 64-bit integer. Reads only what serde_json has read before.

use std::cell::Cell;

/// The numbers of a text in their order, from some point on.
pub(super) struct Numbers<'t> {
    rest: Cell<&'t str>,
    /// How many come before the next one that is asked for.
    passed: Cell<usize>,
}

impl<'t> Numbers<'t> {
    pub(super) fn of(text: &'t str) -> Self {
        Self {
            rest: Cell::new(text),
            passed: Cell::new(0),
        }
    }

    /// Passes the next one by.
    pub(super) fn pass(&self) {
        self.passed.set(self.passed.get().saturating_add(1));
    }

    /// The next one, to which `nearest` is the nearest double: an integer as it is written, any other in the shortest way in
    /// which that double is, unless this is another number. Ciphertexts are bound to these texts, so they must stay.
    pub(super) fn take(&self, nearest: f64) -> String {
        let shortest = format!("{nearest:?}");
        for _ in 0..self.passed.take() {
            self.advance();
        }
        match self.advance() {
            Some(written) if is_integer(written) || decimal(written) != decimal(&shortest) => {
                written.to_owned()
            }
            Some(_) | None => shortest,
        }
    }

    fn advance(&self) -> Option<&'t str> {
        loop {
            let begins = |letter: char| matches!(letter, '"' | '-' | '0'..='9');
            let (_, rest) = self.rest.get().split_at(self.rest.get().find(begins)?);
            if let Some(string) = rest.strip_prefix('"') {
                self.rest.set(after_string(string));
                continue;
            }
            let ends = |letter: char| !matches!(letter, '-' | '+' | '.' | 'e' | 'E' | '0'..='9');
            let (number, rest) = rest.split_at(rest.find(ends).unwrap_or(rest.len()));
            self.rest.set(rest);
            return Some(number);
        }
    }
}

/// What follows the string in which `text` begins.
fn after_string(text: &str) -> &str {
    let mut is_escaped = false;
    let ends = |letter: char| {
        let is_end = letter == '"' && !is_escaped;
        is_escaped = letter == '\\' && !is_escaped;
        is_end
    };
    text.split_once(ends).map_or("", |(_, rest)| rest)
}

fn is_integer(number: &str) -> bool {
    !number.contains(['.', 'e', 'E'])
}

/// What a number means: whether it is negative, its digits without the zeros around them, and the power of ten of the last
/// one. `None` if the power is beyond all measure.
fn decimal(number: &str) -> Option<(bool, String, i64)> {
    let (mantissa, power) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = [whole.trim_start_matches('-'), fraction].concat();
    let shown = digits.trim_end_matches('0');
    let cut = i64::try_from(digits.len() - shown.len()).ok()?;
    let places = i64::try_from(fraction.len()).ok()?;
    let power = power.parse::<i64>().ok()?.checked_add(cut - places)?;
    let shown = shown.trim_start_matches('0');
    let power = if shown.is_empty() { 0 } else { power };
    Some((number.starts_with('-'), shown.to_owned(), power))
}

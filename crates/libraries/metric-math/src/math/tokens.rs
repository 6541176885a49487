//! Splits an expression into tokens.

/// Longer symbols come before their prefixes.
const SYMBOLS: [&str; 18] = [
    "==", "!=", "<=", ">=", "&&", "||", "<", ">", "+", "-", "*", "/", "^", "(", ")", "[", "]", ",",
];

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Token<'t> {
    Number(f64),
    /// An ID, function name, keyword or symbol.
    Word(&'t str),
    /// A quoted string, without its quotes.
    Text(&'t str),
}

pub(super) fn split(expression: &str) -> Result<Vec<Token<'_>>, String> {
    let (mut tokens, mut rest) = (Vec::new(), expression.trim_start());
    while let Some(first) = rest.chars().next() {
        let (token, after) = match first {
            '0'..='9' | '.' => number(rest)?,
            '"' | '\'' => text(rest, first)?,
            _ if is_in_name(first) => {
                let (name, after) = split_while(rest, is_in_name);
                (Token::Word(name), after)
            }
            _ => symbol(rest).ok_or_else(|| format!("Unexpected character '{first}'."))?,
        };
        tokens.push(token);
        rest = after.trim_start();
    }
    Ok(tokens)
}

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

fn split_while(text: &str, mut belongs: impl FnMut(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|letter| !belongs(letter)).unwrap_or(text.len()))
}

fn number(text: &str) -> Result<(Token<'_>, &str), String> {
    let mut previous = ' ';
    let (literal, rest) = split_while(text, |letter| {
        let is_exponent_sign = matches!((previous, letter), ('e' | 'E', '+' | '-'));
        previous = letter;
        is_in_name(letter) || letter == '.' || is_exponent_sign
    });
    match literal.parse() {
        Ok(number) if f64::is_finite(number) => Ok((Token::Number(number), rest)),
        _ => Err(format!("'{literal}' is not a number.")),
    }
}

fn text(text: &str, quote: char) -> Result<(Token<'_>, &str), String> {
    let parts = text.strip_prefix(quote).and_then(|it| it.split_once(quote));
    let (content, rest) = parts.ok_or("A string has no closing quote.")?;
    Ok((Token::Text(content), rest))
}

fn symbol(text: &str) -> Option<(Token<'_>, &str)> {
    let mut symbols = SYMBOLS.into_iter();
    symbols.find_map(|symbol| Some((Token::Word(symbol), text.strip_prefix(symbol)?)))
}

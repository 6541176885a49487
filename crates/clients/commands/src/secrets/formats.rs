//! Writes variables for the programs that read environment files. Their rules for quotes differ, so
//! each function returns a line that its reader takes for exactly the value, or why there is none.

use super::BYTE_ORDER_MARK;
use super::environment::Variables;
use crate::BoxError;

/// Docker reads lines with Go's default buffer.
const DOCKER_LINE_BYTES_MAX: usize = 65_535;

type Line = Result<String, &'static str>;

#[derive(Clone, Copy, Default, clap::ValueEnum)]
pub(crate) enum Format {
    /// POSIX shells and `secret import`
    #[default]
    Shell,
    /// The dotenv libraries of Python and Node.js
    Dotenv,
    /// `docker run --env-file`
    Docker,
    /// `env_file` of Docker Compose
    Compose,
    /// EnvironmentFile= of systemd
    Systemd,
}

impl Format {
    /// Returns the file, or an error that names each variable that it cannot hold.
    pub(crate) fn write(self, variables: &Variables) -> Result<String, BoxError> {
        let (mut file, mut problems) = (String::new(), String::new());
        for (name, value) in variables {
            match self.line(name, value.expose()) {
                Ok(line) => file.push_str(&line),
                Err(reason) => problems.push_str(&format!("  {name}: {reason}\n")),
            }
        }
        match problems.is_empty() {
            true => Ok(file),
            false => Err(format!(
                "this format cannot hold every value; nothing was written\n{problems}  \
                 use `strongroom run`, or --json"
            )
            .into()),
        }
    }

    pub(crate) fn line(self, name: &str, value: &str) -> Line {
        match self {
            Self::Shell => Ok(format!("{name}='{}'\n", value.replace('\'', r"'\''"))),
            Self::Dotenv => dotenv(name, value),
            Self::Docker => docker(name, value),
            Self::Compose => Ok(compose(name, value)),
            Self::Systemd => systemd(name, value),
        }
    }
}

/// Python's library removes the backslash before a quote or a backslash, and that of Node.js keeps
/// it. They agree only on `\n` and `\r` in double quotes.
fn dotenv(name: &str, value: &str) -> Line {
    if value
        .split_once("${")
        .is_some_and(|(_, rest)| rest.contains('}'))
    {
        return Err("python-dotenv would expand part of it, in any quotes");
    }
    if !value.contains(['\'', '\r']) && !value.contains(r"\\") && !value.ends_with('\\') {
        return Ok(format!("{name}='{value}'\n"));
    }
    if !value.contains(['"', '\\']) {
        let escaped = value.replace('\n', r"\n").replace('\r', r"\r");
        return Ok(format!("{name}=\"{escaped}\"\n"));
    }
    let is_trimmed =
        |letter: char| letter.is_whitespace() || letter.is_control() || letter == BYTE_ORDER_MARK;
    let needs_quotes = value.contains(['#', '\n', '\r', '\u{2028}', '\u{2029}'])
        || value.starts_with(['\'', '"', '`'])
        || value.trim_matches(is_trimmed) != value;
    match needs_quotes {
        true => Err("dotenv libraries have no common way to quote it"),
        false => Ok(format!("{name}={value}\n")),
    }
}

/// The value is the rest of the line, without escapes.
fn docker(name: &str, value: &str) -> Line {
    let line = format!("{name}={value}\n");
    let is_in = |quote: char| {
        value
            .strip_prefix(quote)
            .is_some_and(|rest| rest.ends_with(quote))
    };
    if value.contains(['\n', '\r']) {
        Err("Docker allows no line break")
    } else if is_in('"') || is_in('\'') {
        Err("Docker may remove its outer quotes")
    } else if line.len() > DOCKER_LINE_BYTES_MAX {
        Err("Docker allows no line of 64 KiB")
    } else {
        Ok(line)
    }
}

/// Compose expands variables and escapes in double quotes, and single quotes cannot end with a backslash.
fn compose(name: &str, value: &str) -> String {
    let mut line = format!("{name}=\"");
    for letter in value.chars() {
        match letter {
            '\n' => line.push_str(r"\n"),
            '\r' => line.push_str(r"\r"),
            '$' => line.push_str("$$"),
            '"' | '\\' => line.extend(['\\', letter]),
            _ => line.push(letter),
        }
    }
    line + "\"\n"
}

/// systemd.exec(5), EnvironmentFile=.
fn systemd(name: &str, value: &str) -> Line {
    let mut line = format!("{name}=\"");
    for letter in value.chars() {
        if matches!(letter, BYTE_ORDER_MARK | '\u{fdd0}'..='\u{fdef}')
            || u32::from(letter) & 0xfffe == 0xfffe
        {
            return Err("systemd allows no byte-order mark or Unicode noncharacter");
        }
        if matches!(letter, '"' | '\\' | '`' | '$') {
            line.push('\\');
        }
        line.push(letter);
    }
    Ok(line + "\"\n")
}

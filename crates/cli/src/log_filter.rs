//! Reads STRONGROOM_LOG. A misspelled level must not silence the log.

#[cfg(test)]
mod tests;

use tracing::Level;
use tracing_subscriber::filter::{EnvFilter, LevelFilter};

use crate::output;

/// The prefix of the targets that are logged.
pub(crate) const OWN_TARGETS: &str = "strongroom";

/// Returns the filter that STRONGROOM_LOG describes, or `default` if it describes none.
pub(crate) fn from_environment(default: Level) -> EnvFilter {
    let setting = std::env::var_os("STRONGROOM_LOG").unwrap_or_default();
    let (directives, unknown) = parse(&setting.to_string_lossy());
    for word in unknown {
        output::note(&format!(
            "strongroom: STRONGROOM_LOG: {word:?} is not a log level or a Strongroom target; use \
             error, warn, info, debug or trace"
        ));
    }
    // The builder reports malformed directives on standard error.
    let builder = EnvFilter::builder().with_default_directive(default.into());
    builder.parse_lossy(directives.join(","))
}

/// Splits `setting` into directives, and words that are neither a level nor one of our targets.
fn parse(setting: &str) -> (Vec<String>, Vec<String>) {
    let setting = strongroom_base::input::compact(setting).to_lowercase();
    let words = setting.split(',').filter(|word| !word.is_empty());
    words
        .map(|word| word.replace("warning", "warn"))
        .partition(|word| word.starts_with(OWN_TARGETS) || word.parse::<LevelFilter>().is_ok())
}

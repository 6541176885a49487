//! The parsers of Secrets Manager.

use strongroom_base::UnixMillis;
use strongroom_service_secretsmanager::records::secrets::RulesRecord;
use strongroom_service_secretsmanager::schedule::Schedule;

/// Returns the start and the end of a secret's first rotation window after `time`, if the rotation
/// schedule is valid.
pub fn next_window(
    expression: &str,
    duration: Option<&str>,
    time: UnixMillis,
) -> Option<[UnixMillis; 2]> {
    let rules = RulesRecord {
        days: None,
        expression: Some(expression.to_owned()),
        duration: duration.map(str::to_owned),
    };
    let window = Schedule::parse(&rules).ok()?.next_window(time)?;
    Some([window.start.into(), window.end.into()])
}

//! Parses the retention of the audit log, from `[audit]` or from the options of `dev`.

use std::time::Duration;

use strongroom_audit::retention::Retention;
use strongroom_aws::time::typed;
use strongroom_base::input;

use crate::BoxError;
use crate::input::fields::Scalar;

#[derive(clap::Args)]
pub(crate) struct RetentionArguments {
    /// Prune audit records of this age, such as 90d
    #[arg(long, value_name = "DURATION", value_parser = age)]
    audit_max_age: Option<Duration>,
    /// Prune the audit log to this size
    #[arg(long, value_name = "BYTES", value_parser = bytes)]
    audit_max_bytes: Option<u64>,
}

impl RetentionArguments {
    pub(crate) fn retention(&self) -> Retention {
        Retention {
            max_age: self.audit_max_age,
            max_bytes: self.audit_max_bytes,
        }
    }
}

/// Parses the settings `max_age` and `max_bytes`.
pub(crate) fn configured(
    max_age: Option<&Scalar>,
    max_bytes: Option<&Scalar>,
) -> Result<Retention, BoxError> {
    let max_age = max_age.map(|Scalar(text)| age(text)).transpose();
    let max_bytes = max_bytes.map(|Scalar(text)| bytes(text)).transpose();
    Ok(Retention {
        max_age: max_age.map_err(|problem| format!("[audit] max_age: {problem}"))?,
        max_bytes: max_bytes.map_err(|problem| format!("[audit] max_bytes: {problem}"))?,
    })
}

fn age(text: &str) -> Result<Duration, String> {
    let age = typed::duration(text).filter(|age| *age >= Retention::AGE_MIN);
    age.ok_or_else(|| {
        format!(
            "expected a duration of at least {}s, such as 90d or 52w; omit it for no limit",
            Retention::AGE_MIN.as_secs()
        )
    })
}

fn bytes(text: &str) -> Result<u64, String> {
    let bytes = input::trim(text).parse::<u64>().ok();
    let bytes = bytes.filter(|bytes| *bytes >= Retention::BYTES_MIN);
    bytes.ok_or_else(|| {
        format!(
            "expected a number of bytes of at least {}, without a unit; omit it for no limit",
            Retention::BYTES_MIN
        )
    })
}

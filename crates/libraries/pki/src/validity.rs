//! Validity periods, and their conversion from the API's shapes.

use std::time::Duration;

use der::DateTime;
use jiff::tz::Offset;
use jiff::{Span, Timestamp, civil};
use strongroom_aws::acm_pca::{Validity, ValidityPeriodType};
use x509_cert::TbsCertificate;
use x509_cert::time::Time;

use crate::error::Error;

/// How far notBefore is backdated by default, to allow for clock skew (AWS Private CA API,
/// IssueCertificate). A CRL's thisUpdate is backdated as far.
pub const BACKDATING_SECONDS: i64 = 60 * 60;

/// A validity period. Both ends are included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    /// The first second.
    pub not_before: i64,
    /// The last second.
    pub not_after: i64,
}

impl Period {
    /// Returns the period that IssueCertificate requests at `now`.
    ///
    /// # Errors
    /// [`Error::Argument`] if it is empty, over, or not representable.
    pub fn new(end: &Validity, start: Option<&Validity>, now: i64) -> Result<Self, Error> {
        let not_after = resolve(end, now).ok_or_else(|| {
            let (value, kind) = (end.value.0, end.kind.as_str());
            Error::argument(format!(
                "The Validity {value} of type {kind} is not a date before the year 10000."
            ))
        })?;
        let not_before = match start {
            None => now - BACKDATING_SECONDS,
            Some(start) if start.kind == ValidityPeriodType::Absolute => start.value.0,
            Some(_) => {
                return Err(Error::argument(
                    "ValidityNotBefore must be of type ABSOLUTE.",
                ));
            }
        };
        if not_after <= now.max(not_before) {
            return Err(Error::argument(
                "The Validity must end in the future, and after ValidityNotBefore.",
            ));
        }
        Ok(Self {
            not_before,
            not_after,
        })
    }

    pub(crate) fn of(certificate: &TbsCertificate) -> Self {
        Self {
            not_before: seconds(certificate.validity().not_before),
            not_after: seconds(certificate.validity().not_after),
        }
    }
}

/// Formats a time as RFC 3339 does.
pub fn rfc3339(seconds: i64) -> String {
    time(seconds).map_or_else(|_| seconds.to_string(), |time| time.to_string())
}

/// Returns UTCTime up to 2049, and GeneralizedTime afterwards (RFC 5280 §4.1.2.5).
pub(crate) fn time(seconds: i64) -> der::Result<Time> {
    let seconds = u64::try_from(seconds).map_err(|_| der::ErrorKind::DateTime)?;
    DateTime::from_unix_duration(Duration::from_secs(seconds)).map(Time::from)
}

pub(crate) fn seconds(time: Time) -> i64 {
    i64::try_from(time.to_unix_duration().as_secs()).unwrap_or(i64::MAX)
}

fn resolve(validity: &Validity, now: i64) -> Option<i64> {
    let value = validity.value.0;
    let span = match validity.kind {
        ValidityPeriodType::Absolute => return time(value).ok().map(seconds),
        ValidityPeriodType::EndDate => return end_date(value),
        ValidityPeriodType::Days => Span::new().try_days(value),
        ValidityPeriodType::Months => Span::new().try_months(value),
        ValidityPeriodType::Years => Span::new().try_years(value),
    };
    let start = Offset::UTC.to_datetime(Timestamp::from_second(now).ok()?);
    let end: civil::DateTime = start.checked_add(span.ok()?).ok()?;
    Some(Offset::UTC.to_timestamp(end).ok()?.as_second())
}

/// Decodes YYMMDDHHMMSS or YYYYMMDDHHMMSS.
fn end_date(value: i64) -> Option<i64> {
    let pair = |position: u32| u8::try_from(value / 100_i64.pow(position) % 100).ok();
    let year = match u16::try_from(value / 100_i64.pow(5)).ok()? {
        year @ 0..50 => 2000 + year,
        year @ 50..100 => 1900 + year,
        year => year,
    };
    let date = DateTime::new(year, pair(4)?, pair(3)?, pair(2)?, pair(1)?, pair(0)?);
    date.ok().map(|date| seconds(date.into()))
}

#[cfg(test)]
mod tests {
    use strongroom_aws::acm_pca::PositiveLong;
    use strongroom_aws::acm_pca::ValidityPeriodType::{Absolute, Days, EndDate, Months, Years};

    use super::{Period, Validity, rfc3339};

    #[test]
    fn each_type_resolves_to_its_date() {
        // 2024-01-31T00:00:00Z
        let now = 1_706_659_200;
        for (kind, value, expected) in [
            (Days, 30, Some("2024-03-01T00:00:00Z")),
            (Months, 1, Some("2024-02-29T00:00:00Z")),
            (Years, 30, Some("2054-01-31T00:00:00Z")),
            (Absolute, now + 1, Some("2024-01-31T00:00:01Z")),
            (EndDate, 491_231_235_959, Some("2049-12-31T23:59:59Z")),
            (EndDate, 20_600_102_030_405, Some("2060-01-02T03:04:05Z")),
            (EndDate, 991_231_235_959, None),
            (EndDate, 490_231_000_000, None),
            (Absolute, now, None),
            (Absolute, i64::MAX, None),
            (Years, 8000, None),
            (Days, i64::MAX, None),
        ] {
            let value = PositiveLong(value);
            let period = Period::new(&Validity { value, kind }, None, now);
            let end = period.ok().map(|period| rfc3339(period.not_after));
            assert_eq!(end.as_deref(), expected, "{kind:?} {value:?}");
        }
    }
}

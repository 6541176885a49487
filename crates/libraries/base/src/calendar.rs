//! Times as people and certificates write them, in UTC and the proleptic Gregorian calendar.

use crate::UnixMillis;

const SECONDS_PER_DAY: i64 = 24 * 60 * 60;

impl UnixMillis {
    /// The date, as `yyyymmdd`.
    pub fn date(self) -> String {
        // Counted from 0000-03-01, so that the leap day ends a year.
        const DAYS_TO_EPOCH: i64 = 719_468;
        const DAYS_PER_ERA: i64 = 146_097;
        let days = self.seconds().div_euclid(SECONDS_PER_DAY) + DAYS_TO_EPOCH;
        let era = days.div_euclid(DAYS_PER_ERA);
        let day_of_era = days.rem_euclid(DAYS_PER_ERA);
        let year_of_era =
            (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
        let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
        let month_from_march = (5 * day_of_year + 2) / 153;
        let day = day_of_year - (153 * month_from_march + 2) / 5 + 1;
        let month = (month_from_march + 2) % 12 + 1;
        let year = era * 400 + year_of_era + i64::from(month <= 2);
        format!("{year:04}{month:02}{day:02}")
    }

    /// Date and time, as `yyyymmddhhmmss`.
    pub fn date_and_time(self) -> String {
        let second = self.seconds().rem_euclid(SECONDS_PER_DAY);
        let (hour, minute, second) = (second / 3600, second / 60 % 60, second % 60);
        format!("{}{hour:02}{minute:02}{second:02}", self.date())
    }
}

#[cfg(test)]
mod tests {
    use crate::UnixMillis;

    #[test]
    fn dates_are_those_of_the_calendar() {
        // Checked with date -u -d @SECONDS +%Y%m%d%H%M%S.
        for (seconds, expected) in [
            (0, "19700101000000"),
            (951_782_399, "20000228235959"),
            (951_782_400, "20000229000000"),
            (951_868_800, "20000301000000"),
            (1_795_305_600, "20261122000000"),
            (1_797_847_472, "20261221100432"),
            (4_107_542_400, "21000301000000"),
            (-1, "19691231235959"),
        ] {
            let time = UnixMillis(seconds * 1000);
            assert_eq!(time.date_and_time(), expected, "{seconds}");
            assert_eq!(time.date(), expected[..8], "{seconds}");
        }
    }
}

//! The `[standby]` table, which lets a standby answer calls. A promoted server ignores it, so one
//! file serves a site before and after its promotion.

use std::time::Duration;

use serde::Deserialize;
use strongroom_aws::time::typed;
use strongroom_base::input::trim;
use strongroom_core::storage::following::ServingOptions;

use crate::BoxError;
use crate::config::webhooks;
use crate::input::fields::Scalar;

/// From the end of one working day to the start of the next.
const AGE_DEFAULT: Duration = Duration::from_secs(16 * 60 * 60);
/// An idle main server writes one file a minute.
const AGE_MIN: Duration = Duration::from_secs(2 * 60);
const MAIN_SITE_BYTES_MAX: usize = 255;

/// The table as written.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Configured {
    pub(crate) serve: bool,
    main_site: Option<String>,
    max_age: Option<Scalar>,
    follow: Option<String>,
}

impl Configured {
    /// Returns the settings, unless the standby does not serve.
    pub(crate) fn open(&self) -> Result<Option<ServingOptions>, BoxError> {
        let max_age = match &self.max_age {
            Some(Scalar(text)) => typed::duration(text)
                .filter(|age| *age >= AGE_MIN)
                .ok_or("[standby] max_age: expected a duration of at least 2m, such as 16h")?,
            None => AGE_DEFAULT,
        };
        let follow = self.follow.as_deref().map(trim);
        if follow.is_some_and(|name| !name.starts_with("journal-")) {
            let remedy = "expected the name of a journal, as `strongroom status` prints it";
            return Err(format!("[standby] follow: {remedy}").into());
        }
        if !self.serve {
            return Ok(None);
        }
        let is_address = |text: &&str| {
            (1..=MAIN_SITE_BYTES_MAX).contains(&text.len())
                && text.bytes().all(|byte| byte.is_ascii_graphic())
        };
        let main_site = self
            .main_site
            .as_deref()
            .map(trim)
            .filter(is_address)
            .ok_or(
                "[standby] main_site: expected the address to which clients send changes, such as \
             https://kms-a.example.com:4599",
            )?;
        Ok(Some(ServingOptions {
            name: webhooks::host_name(),
            main_site: main_site.to_owned(),
            max_age,
            follow: follow.map(str::to_owned),
        }))
    }
}

//! The `[quotas]` table of the configuration. A service with quotas of its own adds a section here.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strongroom_core::usage::quotas::{Defaults, Quotas, Resources};
use strongroom_service_cloudhsm as cloudhsm;

use super::operations;

/// The configured quotas, as TOML in the configuration or JSON for a development control.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Written {
    /// The defaults for quotas that are not set.
    #[serde(default)]
    pub defaults: Defaults,
    /// Calls per second, by quota name. A quota is named after an operation, or after a group such
    /// as `symmetric`.
    #[serde(default)]
    pub requests: BTreeMap<String, u32>,
    /// The resource quotas of an account or a key.
    #[serde(default)]
    pub resources: Resources,
    /// The IAM quotas of an account, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub iam: BTreeMap<String, usize>,
    /// The quotas of CloudHSM clusters and HSMs.
    #[serde(default)]
    pub cloudhsm: cloudhsm::quotas::CloudHsmQuotas,
}

impl Written {
    /// Returns the quotas to enforce. Fails if a name is unknown or a value exceeds its maximum.
    pub fn validate(&self) -> Result<Quotas, String> {
        let quotas = Quotas::new(
            self.defaults,
            &self.requests,
            self.resources,
            &self.iam,
            operations(),
        )?;
        Ok(quotas.with_section(self.cloudhsm.validated()?))
    }
}

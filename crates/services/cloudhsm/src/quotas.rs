//! The adjustable quotas of AWS CloudHSM (AWS CloudHSM User Guide, "Quotas"). They apply even
//! without configuration, because each HSM is a process that locks memory.

use serde::{Deserialize, Serialize};
use strongroom_core::unsealed::Core;

/// AWS's default quotas.
const CLUSTERS_DEFAULT: usize = 4;
const HSMS_DEFAULT: usize = 6;
/// The default for the whole server. Each HSM may lock 112 MiB.
const HSMS_PER_SERVER_DEFAULT: usize = 32;
/// The highest cluster quota: the PKCS#11 library supports no more clusters.
const CLUSTERS_MAX: usize = 64;
/// The highest HSM quota.
pub(crate) const HSMS_MAX: usize = 256;
/// The limit on an account's clusters across all Regions, whose names callers choose freely.
pub(super) const CLUSTERS_PER_ACCOUNT_MAX: usize = 256;

/// The `[quotas.cloudhsm]` section of the configuration.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct CloudHsmQuotas {
    /// Clusters per account and Region.
    pub clusters: Option<usize>,
    /// HSMs per account, across all Regions.
    pub hsms: Option<usize>,
    /// HSMs across all accounts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hsms_per_server: Option<usize>,
}

impl CloudHsmQuotas {
    /// Returns the quotas in force.
    pub(crate) fn of(core: &Core) -> Self {
        (core.quotas()).map_or_else(Self::default, |quotas| quotas.section())
    }

    /// Fails if a quota exceeds its maximum.
    pub fn validated(self) -> Result<Self, String> {
        for (name, value, max) in [
            ("clusters", self.clusters, CLUSTERS_MAX),
            ("hsms", self.hsms, HSMS_MAX),
            ("hsms_per_server", self.hsms_per_server, HSMS_MAX),
        ] {
            if value > Some(max) {
                return Err(format!("the quota {name} must be at most {max}"));
            }
        }
        Ok(self)
    }

    pub(super) fn clusters_per_region(self) -> usize {
        self.clusters.unwrap_or(CLUSTERS_DEFAULT)
    }

    pub(super) fn hsms_per_account(self) -> usize {
        self.hsms.unwrap_or(HSMS_DEFAULT)
    }

    /// The default is never lower than the quota of one account.
    pub(crate) fn hsms_per_server(self) -> usize {
        let default = HSMS_PER_SERVER_DEFAULT.max(self.hsms_per_account());
        self.hsms_per_server.unwrap_or(default)
    }
}

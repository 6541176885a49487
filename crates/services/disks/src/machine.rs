//! A machine is a KMS key with an alias and two tags.

use std::net::IpAddr;
use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_base::network::Network;
use strongroom_core::access::resolve::{self, Reference};
use strongroom_core::failure::{Cause, Failure, refuse, refuse_with};
use strongroom_core::storage::key::{Key, USABLE};
use strongroom_core::storage::records::{KeySpec, KeyUsage};
use strongroom_core::storage::repository::AliasName;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::command;

use crate::jwk::Point;
use crate::route::Route;

/// The alias of a machine's key is this, followed by the name of the machine.
pub const ALIAS_PREFIX: &str = "alias/disks/";
/// The tag that repeats the name, so that a moved alias never gives a machine another key.
pub const NAME_TAG: &str = "strongroom:disk";
/// The tag with the networks that may unlock, separated by spaces.
pub const NETWORKS_TAG: &str = strongroom_service_kms::DISK_NETWORKS_TAG;

const NAME_BYTES_MAX: usize = 64;

/// Returns whether `text` has 1 to 64 letters, digits, hyphens and underscores.
pub fn is_name(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_plain)
}

pub(crate) struct Machine {
    pub(crate) key: Arc<Key>,
}

impl Machine {
    /// Returns the machine that `route` names. Errors: NotFoundException.
    pub(crate) fn find(core: &Core, route: &Route) -> Result<Self, Failure> {
        let alias = format!("{ALIAS_PREFIX}{}", route.name);
        let key = find_key(core, route, alias, KeyUsage::KeyAgreement)?;
        let machine = Self { key };
        match machine.tag(NAME_TAG) == Some(route.name.as_str()) {
            true => Ok(machine),
            false => Err(refuse(KmsException::NotFound)),
        }
    }

    /// Refuses an address outside the machine's networks. What does not parse allows nothing.
    pub(crate) fn require_network(&self, address: IpAddr) -> Result<(), Failure> {
        let networks = self.tag(NETWORKS_TAG).unwrap_or_default();
        let mut networks = networks.split(' ').filter_map(Network::parse);
        if networks.any(|allowed| allowed.contains(address)) {
            return Ok(());
        }
        let message = format!("{address} is in no network of the tag {NETWORKS_TAG}.");
        Err(refuse_with(KmsException::AccessDenied, message))
    }

    fn tag(&self, name: &str) -> Option<&str> {
        let tag = self.key.record.tags.iter().find(|tag| tag.key == name)?;
        Some(&tag.value)
    }
}

/// Returns the P-521 key with this alias and usage. Errors: NotFoundException.
pub(crate) fn find_key(
    core: &Core,
    route: &Route,
    alias: String,
    usage: KeyUsage,
) -> Result<Arc<Key>, Failure> {
    let alias = Reference::Alias(AliasName {
        account: route.account,
        region: route.region.clone(),
        name: alias,
    });
    let key = core.as_of_now(resolve::key(&core.records, &alias)?);
    let record = &key.record;
    if record.spec != KeySpec::EccNistP521 || record.usage != usage || record.key_store.is_some() {
        return Err(refuse(KmsException::NotFound));
    }
    Ok(key)
}

/// Returns the public key of `key`, which must be enabled.
pub(crate) async fn public_key(core: &Core, key: &Key) -> Result<Point, Failure> {
    key.require_state(USABLE)?;
    let (_, token) = key.material_in_use()?;
    let command = command::GetPublicKey { token };
    let spki = core.key_process.call(&command).await?.der;
    Ok(Point::from_spki(&spki).ok_or(Cause::Encoding("a public key on P-521"))?)
}

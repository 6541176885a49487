//! A KMS key as operations see it: its record with version and ARN, and the rules of its state.

use std::hash::{Hash, Hasher};

use minicbor::{Decode, Encode};
use strongroom_aws::error::KmsException;
use strongroom_aws::kms as wire;
use strongroom_aws::{text, transit};
use strongroom_base::id::{AccountId, KeyId, Region};
use strongroom_base::{UnixMillis, hex};
use strongroom_hsm_api::key::MaterialId;
use strongroom_store::Table;

use crate::failure::{Cause, Failure, refuse_with};
use crate::storage::propagation::Propagation;
use crate::storage::records::{
    KeyOrigin, KeyRecord, KeySpec, KeyState, KeyUsage, MaterialRecord, MaterialRole, Millis,
    RotationRecord, TimerKind,
};

/// The states in which a key may be used.
pub const USABLE: &[KeyState] = &[KeyState::Enabled];

/// The states in which a key may be changed: all but those that end in its deletion.
pub const CHANGEABLE: &[KeyState] = &[
    KeyState::Enabled,
    KeyState::Disabled,
    KeyState::PendingImport,
];

/// Where a key is: enough to find its record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct KeyName {
    /// The owning account.
    #[cbor(n(0), with = "crate::storage::records::text")]
    pub account: AccountId,
    /// The Region.
    #[cbor(n(1), with = "crate::storage::records::text")]
    pub region: Region,
    /// The bare id.
    #[cbor(n(2), with = "crate::storage::records::text")]
    pub id: KeyId,
}

/// By the id alone, which no two keys of a server have but replicas of one another.
impl Hash for KeyName {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.id.hash(state);
    }
}

impl KeyName {
    /// Where the key that `record` describes is.
    pub fn of(record: &KeyRecord) -> Self {
        Self {
            account: record.account,
            region: record.region.clone(),
            id: record.id.clone(),
        }
    }

    /// The key's ARN.
    pub fn arn(&self) -> String {
        arn(&self.region, &self.account, "key/", self.id.as_str())
    }

    /// What the key process binds derivations to: no Region, so that multi-Region keys agree.
    pub fn identity(&self) -> Vec<u8> {
        format!("{}/{}", self.account, self.id).into_bytes()
    }

    /// The related multi-Region key in `region`.
    pub fn in_region(&self, region: &Region) -> Self {
        Self {
            region: region.clone(),
            ..self.clone()
        }
    }
}

/// The ARN of an alias; `name` begins with `alias/`.
pub fn alias_arn(region: &Region, account: &AccountId, name: &str) -> String {
    arn(region, account, "", name)
}

fn arn(region: &Region, account: &AccountId, kind: &str, name: &str) -> String {
    let (partition, region, account) = (region.partition(), region.as_str(), account.as_str());
    [
        "arn:", partition, ":kms:", region, ":", account, ":", kind, name,
    ]
    .concat()
}

/// A stored key.
#[derive(Debug)]
pub struct Key {
    /// Where it is.
    pub name: KeyName,
    /// Its ARN.
    pub arn: String,
    /// The version of its record, which a change must rely on.
    pub version: u64,
    /// Its record.
    pub record: KeyRecord,
    /// Whether every node has this version.
    pub propagation: Propagation,
    /// Whether a standby has this version only as an intent, which the main site may not commit.
    pub is_unconfirmed: bool,
    /// A time by which imported material in `record` had expired, although it is not deleted yet.
    expired_by: Option<UnixMillis>,
}

impl Key {
    /// The key that `record` describes.
    pub fn new(record: KeyRecord, version: u64) -> Self {
        let name = KeyName::of(&record);
        Self {
            arn: name.arn(),
            name,
            version,
            record,
            propagation: Propagation::new(Table::Keys),
            is_unconfirmed: false,
            expired_by: None,
        }
    }

    /// Returns this key without the use of its material, if any of that has expired by `now`.
    pub(crate) fn expired_by(&self, now: UnixMillis) -> Option<Self> {
        let expiry = self.record.expiration().flatten()?;
        (UnixMillis::from(expiry) <= now).then(|| Self {
            is_unconfirmed: self.is_unconfirmed,
            expired_by: Some(now),
            ..Self::new(self.record.clone(), self.version)
        })
    }

    /// Returns the state that callers see.
    pub fn state(&self) -> KeyState {
        match self.record.state {
            KeyState::Enabled | KeyState::Disabled if self.expired_by.is_some() => {
                KeyState::PendingImport
            }
            state => state,
        }
    }

    /// Returns whether `material` is imported and has not expired.
    pub fn has_imported(&self, material: &MaterialRecord) -> bool {
        let expiry = material.expires.map(UnixMillis::from).zip(self.expired_by);
        // As in AWS, pending material expires only once it is rotated in.
        let expiry = expiry.filter(|_| !material.is_pending());
        material.token.is_some() && expiry.is_none_or(|(expiry, now)| now < expiry)
    }

    /// The material that encrypts: the last one in use.
    pub fn current_material(&self) -> Option<&MaterialRecord> {
        self.record.current_material()
    }

    /// The material with this id.
    pub fn material(&self, id: &MaterialId) -> Option<&MaterialRecord> {
        self.record
            .materials
            .iter()
            .find(|material| material.id == *id)
    }

    /// Refuses unless the key's state is one of `allowed`.
    pub fn require_state(&self, allowed: &[KeyState]) -> Result<(), Failure> {
        if allowed.contains(&self.state()) {
            return Ok(());
        }
        let invalid = |text| Err(refuse_with(KmsException::KmsInvalidState, text));
        match self.state() {
            KeyState::Disabled => Err(refuse_with(
                KmsException::Disabled,
                text::key_disabled(&self.arn),
            )),
            KeyState::PendingDeletion => invalid(text::key_pending_deletion(&self.arn)),
            KeyState::PendingReplicaDeletion => {
                invalid(text::key_pending_replica_deletion(&self.arn))
            }
            KeyState::PendingImport => invalid(text::key_pending_import(&self.arn)),
            KeyState::Enabled => invalid(text::key_not_pending_deletion(&self.arn)),
        }
    }

    /// Refuses `operation` unless it is one that the key is for.
    pub fn require_usage(&self, usage: KeyUsage, operation: &str) -> Result<(), Failure> {
        if self.record.usage == usage {
            return Ok(());
        }
        Err(refuse_with(
            KmsException::InvalidKeyUsage,
            text::key_usage_not_valid(&self.arn, self.record.usage.wire().as_str(), operation),
        ))
    }

    /// Refuses any encryption algorithm but those of the key's spec; absent means SYMMETRIC_DEFAULT.
    pub fn require_encryption_algorithm(
        &self,
        algorithm: Option<wire::EncryptionAlgorithmSpec>,
    ) -> Result<wire::EncryptionAlgorithmSpec, Failure> {
        let algorithm = algorithm.unwrap_or(wire::EncryptionAlgorithmSpec::SymmetricDefault);
        if self
            .record
            .spec
            .encryption_algorithms()
            .contains(&algorithm)
        {
            return Ok(algorithm);
        }
        Err(self.incompatible(algorithm.as_str()))
    }

    /// Refuses any signing algorithm but those of the key's spec.
    pub fn require_signing_algorithm(
        &self,
        algorithm: wire::SigningAlgorithmSpec,
    ) -> Result<(), Failure> {
        if self.record.spec.signing_algorithms().contains(&algorithm) {
            return Ok(());
        }
        Err(self.incompatible(algorithm.as_str()))
    }

    /// That `algorithm` does not fit the key's spec.
    pub fn incompatible(&self, algorithm: &str) -> Failure {
        refuse_with(
            KmsException::InvalidKeyUsage,
            text::algorithm_incompatible(algorithm, self.record.spec.wire().as_str()),
        )
    }

    /// The material that a cryptographic operation begins with, where only one can be meant. An Enabled
    /// key has all of its material. Fails for a key in a custom key store, which no token alone can stand for.
    pub fn material_in_use(&self) -> Result<(&MaterialId, &[u8]), Failure> {
        let material = self
            .current_material()
            .filter(|_| self.record.key_store.is_none());
        let material = material.ok_or(Cause::Invariant(
            "a key without material of its own is used",
        ))?;
        Ok((
            &material.id,
            material
                .token
                .as_deref()
                .ok_or(Cause::Inconsistent("an enabled key has no token"))?,
        ))
    }

    /// Whether the key is a replica of a key in another Region.
    pub fn is_replica(&self) -> bool {
        self.record.is_replica()
    }

    /// Whether the key is a primary with replicas in other Regions.
    pub fn has_replicas(&self) -> bool {
        let regions = self.record.multi_region.as_ref();
        !self.is_replica() && regions.is_some_and(|regions| !regions.replicas.is_empty())
    }

    /// What DescribeKey shows; member rules in `KeyMetadata` of the API reference.
    pub fn metadata(&self) -> wire::KeyMetadata {
        let record = &self.record;
        let expiration = record.expiration();
        wire::KeyMetadata {
            aws_account_id: Some(record.account.as_str().into()),
            key_id: record.id.as_str().into(),
            arn: Some(self.arn.as_str().into()),
            creation_date: Some(wire::DateType(record.created.into())),
            enabled: Some(wire::BooleanType(self.state() == KeyState::Enabled)),
            description: Some(record.description.as_str().into()),
            key_usage: Some(record.usage.wire()),
            key_state: Some(wire_state(self.state())),
            deletion_date: record.deletion.map(wire_date),
            valid_to: expiration.and_then(|earliest| earliest).map(wire_date),
            origin: Some(record.origin.wire()),
            expiration_model: expiration.map(|earliest| match earliest {
                Some(_) => wire::ExpirationModelType::KeyMaterialExpires,
                None => wire::ExpirationModelType::KeyMaterialDoesNotExpire,
            }),
            key_manager: Some(record.manager()),
            customer_master_key_spec: Some(wire::EchoedKeySpec(record.spec.wire())),
            key_spec: Some(record.spec.wire()),
            multi_region: Some(wire::NullableBooleanType(record.multi_region.is_some())),
            multi_region_configuration: self.multi_region_configuration(),
            pending_deletion_window_in_days: record
                .pending_window_days
                .and_then(|days| i32::try_from(days).ok())
                .map(wire::PendingWindowInDaysType),
            current_key_material_id: self
                .current_material()
                .filter(|_| record.spec == KeySpec::SymmetricDefault && record.key_store.is_none())
                .map(|material| hex::encode(&material.id).into()),
            ..self.algorithms()
        }
    }

    /// Metadata with nothing but the one list of algorithms that the key's usage has.
    pub fn algorithms(&self) -> wire::KeyMetadata {
        let spec = self.record.spec;
        let mut metadata = wire::KeyMetadata::default();
        match self.record.usage {
            KeyUsage::EncryptDecrypt => {
                let algorithms = spec.encryption_algorithms().to_vec();
                metadata.encryption_algorithms =
                    Some(wire::EncryptionAlgorithmSpecList(algorithms));
            }
            KeyUsage::SignVerify => {
                let algorithms = spec.signing_algorithms().to_vec();
                metadata.signing_algorithms = Some(wire::SigningAlgorithmSpecList(algorithms));
            }
            KeyUsage::GenerateVerifyMac => {
                let algorithms = spec.mac_algorithm().into_iter().collect();
                metadata.mac_algorithms = Some(wire::MacAlgorithmSpecList(algorithms));
            }
            KeyUsage::KeyAgreement => {
                let algorithms = vec![wire::KeyAgreementAlgorithmSpec::Ecdh];
                metadata.key_agreement_algorithms =
                    Some(wire::KeyAgreementAlgorithmSpecList(algorithms));
            }
            KeyUsage::EncapsulateDecapsulate => {
                let algorithms = vec![wire::EncapsulationAlgorithmSpec::MlKem];
                metadata.encapsulation_algorithms =
                    Some(wire::EncapsulationAlgorithmSpecList(algorithms));
            }
        }
        metadata
    }

    fn multi_region_configuration(&self) -> Option<wire::MultiRegionConfiguration> {
        let regions = self.record.multi_region.as_ref()?;
        let key_in = |region: &Region| wire::MultiRegionKey {
            arn: Some(self.name.in_region(region).arn().into()),
            region: Some(region.as_str().into()),
        };
        let replicas = regions.replicas.iter().map(|region| key_in(&region.0));
        Some(wire::MultiRegionConfiguration {
            multi_region_key_type: Some(if self.is_replica() {
                wire::MultiRegionKeyType::Replica
            } else {
                wire::MultiRegionKeyType::Primary
            }),
            primary_key: Some(key_in(&regions.primary)),
            replica_keys: Some(wire::MultiRegionKeyList(replicas.collect())),
        })
    }
}

/// Rules that need no more than the record.
impl KeyRecord {
    /// The material that encrypts: the last one in use.
    pub fn current_material(&self) -> Option<&MaterialRecord> {
        self.permanent_materials().next_back()
    }

    /// The materials that are or were in use, oldest first.
    pub fn permanent_materials(&self) -> impl DoubleEndedIterator<Item = &MaterialRecord> {
        self.materials
            .iter()
            .filter(|material| material.role == MaterialRole::Permanent)
    }

    /// As [`Self::permanent_materials`], with the versions that only the Vault port uses.
    pub fn used_materials(&self) -> impl DoubleEndedIterator<Item = &MaterialRecord> {
        let materials = self.materials.iter();
        materials.filter(|material| !material.is_pending())
    }

    /// Whether the key is a replica of a key in another Region.
    pub fn is_replica(&self) -> bool {
        self.multi_region
            .as_ref()
            .is_some_and(|regions| regions.primary != self.region)
    }

    /// Returns whether the key continues a key of Vault's transit engine. A rotation then generates
    /// material unless some is pending, as Vault's does.
    pub fn is_from_transit(&self) -> bool {
        let description = self
            .materials
            .first()
            .and_then(|first| first.description.as_deref());
        self.multi_region.is_none()
            && description.is_some_and(|text| text.starts_with(transit::MATERIAL_DESCRIPTION))
    }

    /// Returns the automatic rotation that callers see.
    pub fn reported_rotation(&self) -> Option<RotationRecord> {
        // CAP: AWS managed keys rotate, but say that they do not.
        self.active_rotation()
            .filter(|_| self.managed_for.is_none())
    }

    /// Returns the automatic rotation that is in force.
    pub fn active_rotation(&self) -> Option<RotationRecord> {
        self.rotation
            .filter(|_| self.state != KeyState::PendingDeletion)
    }

    /// Who manages it.
    pub fn manager(&self) -> wire::KeyManagerType {
        match self.managed_for {
            Some(_) => wire::KeyManagerType::Aws,
            None => wire::KeyManagerType::Customer,
        }
    }

    /// Whether the key has material, and all that is or was in use is there.
    pub fn has_all_material(&self) -> bool {
        let mut materials = self.permanent_materials().peekable();
        materials.peek().is_some() && materials.all(|one| one.token.is_some())
    }

    /// The state in which a key waits that is neither Enabled nor to be deleted: PendingImport while material
    /// that was to be imported is missing, else Disabled.
    pub fn resting_state(&self) -> KeyState {
        match self.origin {
            KeyOrigin::External if !self.has_all_material() => KeyState::PendingImport,
            KeyOrigin::External
            | KeyOrigin::AwsKms
            | KeyOrigin::CloudHsm
            | KeyOrigin::ExternalKeyStore => KeyState::Disabled,
        }
    }

    /// Of a key with imported material that is there: when the first of it expires, if any does.
    pub fn expiration(&self) -> Option<Option<Millis>> {
        let present = self.permanent_materials().filter(|one| one.token.is_some());
        let mut present = present.map(|one| one.expires).peekable();
        present
            .peek()
            .filter(|_| self.origin == KeyOrigin::External)?;
        Some(present.flatten().min())
    }

    /// When the key must be looked at next, and why: the earliest of its deletion, its rotation while it
    /// is Enabled and no replica, and the expiry of a material in use.
    pub fn next_due(&self) -> Option<(Millis, TimerKind)> {
        let deletion = self.deletion.map(|date| (date, TimerKind::Deletion));
        let rotates = self.state == KeyState::Enabled && !self.is_replica();
        let rotation = self.rotation.filter(|_| rotates);
        let rotation = rotation.map(|rotation| (rotation.next, TimerKind::Rotation));
        let present = self.permanent_materials().filter(|one| one.token.is_some());
        let expiry = present.filter_map(|one| one.expires).min();
        let expiry = expiry.map(|date| (date, TimerKind::Expiry));
        [deletion, rotation, expiry].into_iter().flatten().min()
    }

    /// Returns whether this record can decrypt something that `old` cannot, now or after an expiry.
    pub(super) fn adds_material_to(&self, old: &Self) -> bool {
        let mut present = self.materials.iter().filter(|new| new.token.is_some());
        present.any(|new| {
            !old.materials.iter().any(|known| {
                known.id == new.id
                    && known.token.is_some()
                    && known.is_pending() == new.is_pending()
                    && known.expires == new.expires
            })
        })
    }
}

/// A stored time on the wire.
pub fn wire_date(time: Millis) -> wire::DateType {
    wire::DateType(UnixMillis::from(time))
}

/// A state as the API names it.
pub fn wire_state(state: KeyState) -> wire::KeyState {
    match state {
        KeyState::Enabled => wire::KeyState::Enabled,
        KeyState::Disabled => wire::KeyState::Disabled,
        KeyState::PendingDeletion => wire::KeyState::PendingDeletion,
        KeyState::PendingImport => wire::KeyState::PendingImport,
        KeyState::PendingReplicaDeletion => wire::KeyState::PendingReplicaDeletion,
    }
}

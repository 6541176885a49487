//! The in-memory form of a KMS key: its record, version and ARN, and the rules for its state.

use std::hash::{Hash, Hasher};

use minicbor::{Decode, Encode};
use strongroom_aws::error::KmsException;
use strongroom_aws::kms as wire;
use strongroom_aws::{text, transit};
use strongroom_base::id::{AccountId, KeyId, Region};
use strongroom_base::{UnixMillis, hex};
use strongroom_key_protocol::key::MaterialId;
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

/// The account, Region and id that identify a key's record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct KeyName {
    /// The owning account.
    #[cbor(n(0), with = "crate::storage::records::text")]
    pub account: AccountId,
    #[cbor(n(1), with = "crate::storage::records::text")]
    pub region: Region,
    /// The bare id.
    #[cbor(n(2), with = "crate::storage::records::text")]
    pub id: KeyId,
}

/// Hashes only the id, which is unique on a server except among related multi-Region keys.
impl Hash for KeyName {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.id.hash(state);
    }
}

impl KeyName {
    /// Returns the name of the key that `record` describes.
    pub fn of(record: &KeyRecord) -> Self {
        Self {
            account: record.account,
            region: record.region.clone(),
            id: record.id.clone(),
        }
    }

    /// Returns the ARN of the key.
    pub fn arn(&self) -> String {
        arn(&self.region, &self.account, "key/", self.id.as_str())
    }

    /// Returns the bytes that identify this key to the key process, which binds them into the keys
    /// that it derives from the material. They omit the Region, so that a multi-Region key and its
    /// replicas derive the same keys.
    pub fn identity(&self) -> Vec<u8> {
        format!("{}/{}", self.account, self.id).into_bytes()
    }

    /// Returns the name of the related multi-Region key in `region`.
    pub fn in_region(&self, region: &Region) -> Self {
        Self {
            region: region.clone(),
            ..self.clone()
        }
    }
}

/// Returns the ARN of an alias. `name` begins with `alias/`.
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
    /// Its account, Region and id.
    pub name: KeyName,
    pub arn: String,
    /// The version of the record, which a commit must expect.
    pub version: u64,
    pub record: KeyRecord,
    /// Tracks whether every node of the cluster is known to have this version.
    pub propagation: Propagation,
    /// Whether this standby has the version only from an intent: a commit that the main site has
    /// copied to the journal in advance, and may still fail to make.
    pub is_unconfirmed: bool,
    /// `None`, except in the unusable view of a key that the method `expired_by` returns. There it
    /// is the time at which imported material was found to be expired, but not yet deleted.
    expired_by: Option<UnixMillis>,
}

impl Key {
    /// Creates a key from its record.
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

    /// Returns an unusable copy of this key if any of its imported material has expired by `now`.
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

    /// Returns the current material, which new encryptions use.
    pub fn current_material(&self) -> Option<&MaterialRecord> {
        self.record.current_material()
    }

    /// Returns the material with this id.
    pub fn material(&self, id: &MaterialId) -> Option<&MaterialRecord> {
        self.record
            .materials
            .iter()
            .find(|material| material.id == *id)
    }

    /// Fails unless the key's state is one of `allowed`.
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

    /// Fails unless the key has `usage`. The error message names `operation`.
    pub fn require_usage(&self, usage: KeyUsage, operation: &str) -> Result<(), Failure> {
        if self.record.usage == usage {
            return Ok(());
        }
        Err(refuse_with(
            KmsException::InvalidKeyUsage,
            text::key_usage_not_valid(&self.arn, self.record.usage.wire().as_str(), operation),
        ))
    }

    /// Returns `algorithm`, or SYMMETRIC_DEFAULT if it is absent. Fails unless the key's spec
    /// supports it.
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

    /// Fails unless the key's spec supports the signing algorithm.
    pub fn require_signing_algorithm(
        &self,
        algorithm: wire::SigningAlgorithmSpec,
    ) -> Result<(), Failure> {
        if self.record.spec.signing_algorithms().contains(&algorithm) {
            return Ok(());
        }
        Err(self.incompatible(algorithm.as_str()))
    }

    /// Returns the error for an `algorithm` that the key's spec does not support.
    pub fn incompatible(&self, algorithm: &str) -> Failure {
        refuse_with(
            KmsException::InvalidKeyUsage,
            text::algorithm_incompatible(algorithm, self.record.spec.wire().as_str()),
        )
    }

    /// Returns the id and key token (the encrypted form) of the current material, for operations
    /// that do not select a material.
    ///
    /// Call it only for an Enabled key, which has all of its material. Fails for a key in a custom
    /// key store, because a key token alone is not enough to use such a key.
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

    /// Returns the metadata for DescribeKey. `KeyMetadata` in the API reference defines when each
    /// member is present.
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

    /// Returns metadata that contains only the list of algorithms for the key's usage.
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

/// Rules that depend only on the record.
impl KeyRecord {
    /// Returns the current material, which new encryptions use.
    pub fn current_material(&self) -> Option<&MaterialRecord> {
        self.permanent_materials().next_back()
    }

    /// Returns the current and former materials, oldest first.
    pub fn permanent_materials(&self) -> impl DoubleEndedIterator<Item = &MaterialRecord> {
        self.materials
            .iter()
            .filter(|material| material.role == MaterialRole::Permanent)
    }

    /// As [`Self::permanent_materials`], but includes the versions that only the Vault API uses
    /// ([`MaterialRole::TransitVersion`]).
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

    /// Returns whether the key was imported from Vault's transit engine. As in Vault, rotating such
    /// a key generates new material, unless imported material is pending.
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
        // Recorded from live AWS: AWS managed keys rotate, but report that rotation is off.
        self.active_rotation()
            .filter(|_| self.managed_for.is_none())
    }

    /// Returns the automatic rotation that is in force.
    pub fn active_rotation(&self) -> Option<RotationRecord> {
        self.rotation
            .filter(|_| self.state != KeyState::PendingDeletion)
    }

    /// Returns whether AWS or the customer manages the key.
    pub fn manager(&self) -> wire::KeyManagerType {
        match self.managed_for {
            Some(_) => wire::KeyManagerType::Aws,
            None => wire::KeyManagerType::Customer,
        }
    }

    /// Returns whether the key has material, and none of its current or former materials is
    /// missing.
    pub fn has_all_material(&self) -> bool {
        let mut materials = self.permanent_materials().peekable();
        materials.peek().is_some() && materials.all(|one| one.token.is_some())
    }

    /// Returns the state of a key that is neither Enabled nor pending deletion: PendingImport if
    /// imported material is missing, otherwise Disabled.
    pub fn resting_state(&self) -> KeyState {
        match self.origin {
            KeyOrigin::External if !self.has_all_material() => KeyState::PendingImport,
            KeyOrigin::External
            | KeyOrigin::AwsKms
            | KeyOrigin::CloudHsm
            | KeyOrigin::ExternalKeyStore => KeyState::Disabled,
        }
    }

    /// Returns the earliest expiry of the key's imported material. The result is `None` if the key
    /// has no imported material, and `Some(None)` if none of it expires.
    pub fn expiration(&self) -> Option<Option<Millis>> {
        let present = self.permanent_materials().filter(|one| one.token.is_some());
        let mut present = present.map(|one| one.expires).peekable();
        present
            .peek()
            .filter(|_| self.origin == KeyOrigin::External)?;
        Some(present.flatten().min())
    }

    /// Returns the time and kind of the key's next timer. This is the earliest of its deletion, its
    /// rotation (if it is Enabled and not a replica), and the expiry of a material in use.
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

    /// Returns whether this record has material that `old` lacks, so that it may decrypt something
    /// that `old` cannot. A material whose expiry or pending state has changed counts as new.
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

/// Converts a stored time to its API type.
pub fn wire_date(time: Millis) -> wire::DateType {
    wire::DateType(UnixMillis::from(time))
}

/// Converts a stored key state to its API type.
pub fn wire_state(state: KeyState) -> wire::KeyState {
    match state {
        KeyState::Enabled => wire::KeyState::Enabled,
        KeyState::Disabled => wire::KeyState::Disabled,
        KeyState::PendingDeletion => wire::KeyState::PendingDeletion,
        KeyState::PendingImport => wire::KeyState::PendingImport,
        KeyState::PendingReplicaDeletion => wire::KeyState::PendingReplicaDeletion,
    }
}

//! Sets of the KMS actions that use or administer a key.

use std::ops::{BitAnd, BitOr, BitOrAssign, Sub};

use strongroom_core::storage::records::{KeyRecord, KeySpec, KeyUsage};

const USE: [&str; 15] = [
    "kms:Encrypt",
    "kms:Decrypt",
    "kms:ReEncryptFrom",
    "kms:ReEncryptTo",
    "kms:GenerateDataKey",
    "kms:GenerateDataKeyWithoutPlaintext",
    "kms:GenerateDataKeyPair",
    "kms:GenerateDataKeyPairWithoutPlaintext",
    "kms:Sign",
    "kms:Verify",
    "kms:GenerateMac",
    "kms:VerifyMac",
    "kms:DeriveSharedSecret",
    "kms:Encapsulate",
    "kms:Decapsulate",
];
const GRANTS: [&str; 2] = ["kms:CreateGrant", "kms:RevokeGrant"];
const CHANGES: [&str; 18] = [
    "kms:PutKeyPolicy",
    "kms:EnableKey",
    "kms:DisableKey",
    "kms:ScheduleKeyDeletion",
    "kms:CancelKeyDeletion",
    "kms:EnableKeyRotation",
    "kms:DisableKeyRotation",
    "kms:RotateKeyOnDemand",
    "kms:ImportKeyMaterial",
    "kms:DeleteImportedKeyMaterial",
    "kms:ReplicateKey",
    "kms:UpdatePrimaryRegion",
    "kms:CreateAlias",
    "kms:UpdateAlias",
    "kms:DeleteAlias",
    "kms:TagResource",
    "kms:UntagResource",
    "kms:UpdateKeyDescription",
];

/// One bit for each action of the lists above, in their order.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Actions(u64);

impl Actions {
    pub const ALL: Self = Self((1 << (USE.len() + GRANTS.len() + CHANGES.len())) - 1);
    pub const USE: Self = Self((1 << USE.len()) - 1);
    pub const ADMINISTRATION: Self = Self(Self::ALL.0 - Self::USE.0);
    /// The grant actions, which are the only administrative actions that other accounts can
    /// perform.
    pub const GRANTS: Self = Self(((1 << GRANTS.len()) - 1) << USE.len());

    /// Returns all administrative actions, and the uses that `key` supports through either the KMS
    /// API or the Vault API.
    pub fn of_key(key: &KeyRecord) -> Self {
        let has_macs = crate::transit::derives_macs(key);
        Self::in_kms_api(key) | Self::USE.filter(|action| has_macs && action.ends_with("Mac"))
    }

    /// As [`Self::of_key`], without the uses that only the Vault API offers.
    pub fn in_kms_api(key: &KeyRecord) -> Self {
        let uses = Self::USE.filter(|action| match action {
            // No policy allows signing with the key of a certificate authority.
            "kms:Sign" if key.certificate_authority.is_some() => false,
            "kms:Sign" | "kms:Verify" => key.usage == KeyUsage::SignVerify,
            "kms:GenerateMac" | "kms:VerifyMac" => key.usage == KeyUsage::GenerateVerifyMac,
            "kms:DeriveSharedSecret" => key.usage == KeyUsage::KeyAgreement,
            "kms:Encapsulate" | "kms:Decapsulate" => key.usage == KeyUsage::EncapsulateDecapsulate,
            _ if action.starts_with("kms:GenerateDataKey") => key.spec == KeySpec::SymmetricDefault,
            _ => key.usage == KeyUsage::EncryptDecrypt,
        });
        uses | Self::ADMINISTRATION
    }

    /// Returns the set that holds the action `name`. It is empty if that action neither uses nor
    /// administers a key.
    pub fn named(name: &str) -> Self {
        Self::ALL.filter(|action| action.eq_ignore_ascii_case(name))
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub fn intersects(self, other: Self) -> bool {
        !(self & other).is_empty()
    }

    /// Returns each action as a set of one, with its name.
    pub fn iter(self) -> impl Iterator<Item = (Self, &'static str)> {
        let names = USE.iter().chain(&GRANTS).chain(&CHANGES).enumerate();
        names
            .map(|(bit, name)| (Self(1 << bit), *name))
            .filter(move |(action, _)| self.intersects(*action))
    }

    pub fn filter(self, keep: impl Fn(&str) -> bool) -> Self {
        self.iter()
            .filter(|(_, name)| keep(name))
            .fold(Self::default(), |kept, (action, _)| kept | action)
    }

    /// Returns a text such as "Encrypt, and conditionally Decrypt", in which the actions that are
    /// also in `conditional` come second. If either list equals `all` and has several actions, it
    /// is written as "all".
    pub fn describe(self, conditional: Self, all: Self) -> String {
        let list = |actions: Self| match actions == all && all.0.count_ones() > 1 {
            true => "all".to_owned(),
            false => actions.operations().collect::<Vec<_>>().join(", "),
        };
        match (self - conditional, self & conditional) {
            (always, Self(0)) => list(always),
            (Self(0), sometimes) => format!("conditionally {}", list(sometimes)),
            (always, sometimes) => {
                format!("{}, and conditionally {}", list(always), list(sometimes))
            }
        }
    }

    pub fn operations(self) -> impl Iterator<Item = &'static str> {
        self.iter()
            .map(|(_, name)| name.strip_prefix("kms:").unwrap_or(name))
    }
}

impl BitAnd for Actions {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl BitOr for Actions {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitOrAssign for Actions {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}

impl Sub for Actions {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

#[cfg(test)]
mod tests;

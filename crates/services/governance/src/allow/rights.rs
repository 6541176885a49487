//! The levels of access, and the actions of each.
//!
//! Stored policies are recognized by their exact statements. To change the actions of a level, add
//! a row with a new Sid before the old one.

use std::collections::BTreeSet;

use strongroom_aws::strongroom::{AssetType, PermissionLevel};
use strongroom_core::failure::Failure;
use strongroom_service_ssm::hiding::BY_PATH;

use super::invalid;

/// The action with which an owner gives and reviews the access to a resource.
pub(super) const SHARE: &str = "strongroom:ShareAccess";

/// One level of access to one type of resource.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Right {
    pub kind: AssetType,
    pub level: PermissionLevel,
    pub sid: &'static str,
    /// The actions that it is given for.
    pub main: &'static [&'static str],
    /// The actions that come with them.
    pub auxiliary: &'static [&'static str],
    /// Actions that it does not give, but that amount to it if another policy does.
    pub equivalent: &'static [&'static str],
    /// The actions that the resource's service needs on its key.
    pub on_key: &'static [&'static str],
}

const PUBLIC_PARTS: &[&str] = &["kms:DescribeKey", "kms:GetPublicKey"];
const READ_SECRETS: Right = Right {
    kind: AssetType::Secret,
    level: PermissionLevel::Read,
    sid: "ReadSecrets",
    main: &["secretsmanager:GetSecretValue"],
    auxiliary: &[
        "secretsmanager:DescribeSecret",
        "secretsmanager:ListSecretVersionIds",
    ],
    equivalent: &[],
    on_key: &["kms:Decrypt"],
};
const READ_PARAMETERS: Right = Right {
    kind: AssetType::Parameter,
    level: PermissionLevel::Read,
    sid: "ReadParameters",
    main: &[
        "ssm:GetParameter",
        "ssm:GetParameters",
        "ssm:GetParameterHistory",
    ],
    auxiliary: &[],
    equivalent: &[BY_PATH],
    on_key: &["kms:Decrypt"],
};

/// A narrower right precedes those that include it.
pub(super) static RIGHTS: [Right; 16] = [
    key_use(
        PermissionLevel::Verify,
        "Verify",
        &["kms:Verify", "kms:VerifyMac"],
    ),
    key_use(
        PermissionLevel::Sign,
        "Sign",
        &["kms:Sign", "kms:GenerateMac"],
    ),
    key_use(
        PermissionLevel::EncryptOnly,
        "Encrypt",
        &[
            "kms:Encrypt",
            "kms:GenerateDataKey",
            "kms:GenerateDataKeyWithoutPlaintext",
            "kms:ReEncryptTo",
            "kms:Encapsulate",
        ],
    ),
    key_use(
        PermissionLevel::DecryptOnly,
        "Decrypt",
        &["kms:Decrypt", "kms:ReEncryptFrom", "kms:Decapsulate"],
    ),
    key_use(
        PermissionLevel::Use,
        "UseKeys",
        &[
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
        ],
    ),
    Right {
        kind: AssetType::Key,
        level: PermissionLevel::Administer,
        sid: "AdministerKeys",
        main: &[
            "kms:EnableKey",
            "kms:DisableKey",
            "kms:ScheduleKeyDeletion",
            "kms:CancelKeyDeletion",
            "kms:EnableKeyRotation",
            "kms:DisableKeyRotation",
            "kms:RotateKeyOnDemand",
            "kms:UpdateKeyDescription",
            "kms:RevokeGrant",
        ],
        auxiliary: &[
            "kms:DescribeKey",
            "kms:GetKeyLastUsage",
            "kms:GetKeyPolicy",
            "kms:GetKeyRotationStatus",
            "kms:ListGrants",
            "kms:ListKeyRotations",
            "kms:ListResourceTags",
        ],
        // With most of these, an administrator could obtain the use of the key.
        equivalent: &[
            "kms:PutKeyPolicy",
            "kms:CreateGrant",
            "kms:ReplicateKey",
            "kms:UpdatePrimaryRegion",
            "kms:ImportKeyMaterial",
            "kms:DeleteImportedKeyMaterial",
            "kms:CreateAlias",
            "kms:UpdateAlias",
            "kms:DeleteAlias",
            "kms:TagResource",
            "kms:UntagResource",
        ],
        on_key: &[],
    },
    READ_SECRETS,
    Right {
        level: PermissionLevel::List,
        sid: "ListSecrets",
        ..READ_SECRETS
    },
    Right {
        kind: AssetType::Secret,
        level: PermissionLevel::Write,
        sid: "WriteSecrets",
        main: &[
            "secretsmanager:PutSecretValue",
            "secretsmanager:UpdateSecretVersionStage",
            "secretsmanager:CreateSecret",
        ],
        auxiliary: &[
            "secretsmanager:GetSecretValue",
            "secretsmanager:DescribeSecret",
            "secretsmanager:ListSecretVersionIds",
        ],
        equivalent: &[
            "secretsmanager:UpdateSecret",
            "secretsmanager:DeleteSecret",
            "secretsmanager:PutResourcePolicy",
        ],
        on_key: &["kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKey"],
    },
    Right {
        level: PermissionLevel::Delete,
        sid: "DeleteSecrets",
        main: &[
            "secretsmanager:DeleteSecret",
            "secretsmanager:RestoreSecret",
        ],
        auxiliary: &["secretsmanager:DescribeSecret"],
        on_key: &[],
        ..READ_SECRETS
    },
    READ_PARAMETERS,
    Right {
        level: PermissionLevel::List,
        sid: "ListParameters",
        ..READ_PARAMETERS
    },
    Right {
        kind: AssetType::Parameter,
        level: PermissionLevel::Write,
        sid: "WriteParameters",
        main: &["ssm:PutParameter"],
        auxiliary: &[
            "ssm:GetParameter",
            "ssm:GetParameters",
            "ssm:GetParameterHistory",
        ],
        equivalent: &["ssm:DeleteParameter", "ssm:DeleteParameters"],
        on_key: &["kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKey"],
    },
    share(AssetType::Key, "ShareKeys"),
    share(AssetType::Secret, "ShareSecrets"),
    share(AssetType::Parameter, "ShareParameters"),
];

/// Returns the actions that use or administer an existing resource of this type.
pub(crate) fn uses_of(kind: AssetType) -> Vec<&'static str> {
    let actions = Right::broadest(kind).flat_map(Right::evidence);
    let others = [SHARE, "secretsmanager:CreateSecret"];
    actions.filter(|action| !others.contains(action)).collect()
}

/// As [`uses_of`], with the actions that come with those, such as DescribeKey.
pub(crate) fn calls_on(kind: AssetType) -> BTreeSet<&'static str> {
    let auxiliary = Right::broadest(kind).flat_map(|right| right.auxiliary);
    auxiliary.copied().chain(uses_of(kind)).collect()
}

impl Right {
    /// Returns the right of `level`, which defaults to using a key and reading anything else.
    pub(super) fn find(
        kind: AssetType,
        level: Option<PermissionLevel>,
    ) -> Result<&'static Self, Failure> {
        let level = level.unwrap_or(match kind {
            AssetType::Key => PermissionLevel::Use,
            AssetType::Secret | AssetType::Parameter => PermissionLevel::Read,
        });
        let found = RIGHTS
            .iter()
            .find(|right| (right.kind, right.level) == (kind, level));
        found.ok_or_else(|| {
            invalid(format!(
                "The level '{}' does not apply to a {}.",
                level.as_str(),
                kind.as_str()
            ))
        })
    }

    /// Returns the rights that together cover all access to a resource, and do not overlap.
    pub(super) fn broadest(kind: AssetType) -> impl Iterator<Item = &'static Self> {
        use PermissionLevel::{Administer, Read, Share, Use, Write};
        RIGHTS.iter().filter(move |right| {
            right.kind == kind && matches!(right.level, Administer | Read | Share | Use | Write)
        })
    }

    /// Returns the actions of its statement.
    pub(super) fn actions(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.main.iter().chain(self.auxiliary).copied()
    }

    /// Returns whether reports may use it to describe access that `allow` has not given.
    pub(super) fn is_basic(&self) -> bool {
        use PermissionLevel::{DecryptOnly, Delete, Share};
        !matches!(self.level, DecryptOnly | Delete | Share)
    }

    /// Returns whether it gives all that `other` does.
    pub(super) fn includes(&self, other: &Self) -> bool {
        let lists = other.level != PermissionLevel::List || self.level == other.level;
        lists
            && other
                .actions()
                .all(|action| self.actions().any(|own| own == action))
    }

    /// Returns whether it gives the actions of Secrets Manager that have no resource.
    pub(super) fn has_tools(&self) -> bool {
        self.kind == AssetType::Secret && !self.on_key.is_empty()
    }

    /// Returns the actions of which any one means that a principal has some of this right.
    pub(super) fn evidence(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.main.iter().chain(self.equivalent).copied()
    }
}

pub(super) fn list_action(kind: AssetType) -> &'static str {
    match kind {
        AssetType::Key => "kms:ListKeys",
        AssetType::Secret => "secretsmanager:ListSecrets",
        AssetType::Parameter => "ssm:DescribeParameters",
    }
}

const fn share(kind: AssetType, sid: &'static str) -> Right {
    Right {
        kind,
        level: PermissionLevel::Share,
        sid,
        main: &[SHARE],
        auxiliary: &[],
        equivalent: &[],
        on_key: &[],
    }
}

const fn key_use(
    level: PermissionLevel,
    sid: &'static str,
    main: &'static [&'static str],
) -> Right {
    Right {
        kind: AssetType::Key,
        level,
        sid,
        main,
        auxiliary: PUBLIC_PARTS,
        equivalent: &[],
        on_key: &[],
    }
}

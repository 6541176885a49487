//! Error messages that depend on the command. PKCS#11 has few error codes, so one code has
//! different causes in different commands. `error_messages.rs` covers all other cases.

use strongroom_key_protocol::application::{self as api, Command};
use strongroom_key_protocol::error::ErrorCode;

/// The causes of `MechanismInvalid` in a cluster that enforces the FIPS mode.
pub(super) const FIPS_MECHANISM: &str = "The cluster's FIPS mode or the key's rules refuse this \
    algorithm: ed25519, and rsa-pkcs except for signatures, need a NON_FIPS cluster";

/// Why admins must approve a command for which the policies ask for no approval.
pub(super) const KEY_QUORUM: &str = "Quorum approval is required for this operation, because it \
    could defeat the quorum of a key: two admins with registered keys must approve";

/// Returns the cause and remedy of `code` if they are specific to the command `C`.
pub(super) fn find<'a, C: Command<'a>>(code: ErrorCode) -> Option<&'static str> {
    user_cause::<C>(code)
        .or_else(|| cluster_cause::<C>(code))
        .or_else(|| key_cause::<C>(code))
}

/// Returns what to run if the command `C` lacks its quorum.
pub(super) fn approval_remedy<'a, C: Command<'a>>() -> &'static str {
    match C::NUMBER {
        api::InitOperation::NUMBER => {
            "Each use of this key needs approval, which this command cannot submit: use a key whose quorum is only for management"
        }
        _ => {
            "To get approval, run this command of `strongroom cloudhsm` with `--request change.request`, have each approver run `strongroom approve change.request`, and then run it with `--approval change.request`"
        }
    }
}

/// Returns the service of the quorum token that approves the command `C`.
pub(super) fn approving_service<'a, C: Command<'a>>(role: api::Role) -> &'static str {
    match (role, C::NUMBER) {
        (_, api::SetMfaKey::NUMBER) => "user",
        (api::Role::CryptoUser, api::Sign::NUMBER | api::InitOperation::NUMBER) => "key-usage",
        (api::Role::CryptoUser, _) | (_, api::DestroyObject::NUMBER | api::SetTrusted::NUMBER) => {
            "key-management"
        }
        (
            _,
            api::SetQuorumValue::NUMBER
            | api::SetLockoutPolicy::NUMBER
            | api::SetTokenSeconds::NUMBER,
        ) => "quorum",
        (
            _,
            api::AddTrustAnchor::NUMBER
            | api::RemoveTrustAnchor::NUMBER
            | api::SetMtlsEnforcement::NUMBER
            | api::Zeroize::NUMBER,
        ) => "cluster",
        _ => "user",
    }
}

fn user_cause<'a, C: Command<'a>>(code: ErrorCode) -> Option<&'static str> {
    Some(match (C::NUMBER, code) {
        (api::Activate::NUMBER, ErrorCode::UserAlreadyLoggedIn | ErrorCode::ActionProhibited) => {
            "The cluster is already activated: use user change-password to change a password"
        }
        (api::Activate::NUMBER, ErrorCode::PinIncorrect) => {
            "Only the `strongroom cloudhsm setup` that created this cluster can activate it: run that command again"
        }
        (api::CreateUser::NUMBER, ErrorCode::ActionProhibited) => {
            "A user with this name and role already exists"
        }
        (api::CreateUser::NUMBER, ErrorCode::ArgumentsBad) => {
            "A username must have 1 to 31 letters, digits, underscores or hyphens"
        }
        (api::CreateUser::NUMBER | api::ImportUserReplica::NUMBER, ErrorCode::DeviceMemory) => {
            "The cluster has 1,024 users, or the HSM is out of memory: delete users or keys"
        }
        (api::DeleteUser::NUMBER, ErrorCode::ActionProhibited) => {
            "The user is the kmsuser of a protected cluster, which cannot be deleted, or still owns keys or other objects: to keep them, give the account to a successor with user change-password and a new signing key, which two admins approve if a key has a quorum; otherwise delete them first"
        }
        (api::ChangePassword::NUMBER | api::SetMfaKey::NUMBER, ErrorCode::ActionProhibited) => {
            "Only the key store can change kmsuser in a protected cluster: end a lockout with user unlock, or first run `strongroom key unprotect --cluster ID`"
        }
        (
            api::DeleteUser::NUMBER
            | api::ChangePassword::NUMBER
            | api::UnlockUser::NUMBER
            | api::SetMfaKey::NUMBER
            | api::ExportUserReplica::NUMBER,
            ErrorCode::ArgumentsBad,
        ) => "There is no such user with this role: see user list",
        (api::DeleteUser::NUMBER, ErrorCode::TooFewApprovers) => {
            "Too few admins or key users would be left for a quorum: for an admin, register another admin's key or lower the quorum, which is at least two while a key has one; for a crypto user, have its shared keys shared with another user first"
        }
        (api::SetMfaKey::NUMBER, ErrorCode::TooFewApprovers) => {
            "Too few admins would be left for the quorum: register another admin's key, or lower the quorum, which is at least two while a key has one"
        }
        (api::SetMfaKey::NUMBER, ErrorCode::PublicKeyInvalid) => {
            "The public key must be an RSA key of 2048 bits"
        }
        (api::SetMfaKey::NUMBER, ErrorCode::ApprovalInvalid) => {
            "The registration token has expired or belongs to another login: generate and register it in one interactive session"
        }
        (api::SetMfaKey::NUMBER, ErrorCode::SignatureInvalid) => {
            "Signature verification failed: sign the decoded value of `unsigned` in the latest token with the matching private key, using openssl pkeyutl -sign -pkeyopt digest:sha256"
        }
        (api::ImportUserReplica::NUMBER, ErrorCode::ActionProhibited) => {
            "The user already exists in the destination cluster"
        }
        _ => return None,
    })
}

fn cluster_cause<'a, C: Command<'a>>(code: ErrorCode) -> Option<&'static str> {
    Some(match (C::NUMBER, code) {
        (api::SetQuorumValue::NUMBER, ErrorCode::ActionProhibited) => {
            "The value of quorum must be at least that of user"
        }
        (api::SetQuorumValue::NUMBER, ErrorCode::ArgumentsBad) => {
            "A quorum value must be at most 8, and applies only to the services user, quorum and \
             cluster"
        }
        (api::SetLockoutPolicy::NUMBER, ErrorCode::ActionProhibited) => {
            "The cluster is protected or has a key with a quorum, so wrong passwords must not erase it: keep the policy lock"
        }
        (api::Zeroize::NUMBER, ErrorCode::ActionProhibited) => {
            "The cluster is protected: remove the HSM with `aws cloudhsmv2 delete-hsm`, or first run `strongroom key unprotect --cluster ID`"
        }
        (api::NewToken::NUMBER, ErrorCode::ActionProhibited) => {
            "This key has no quorum value, so it needs no token"
        }
        (api::NewToken::NUMBER, ErrorCode::TokenResourceExceeded) => {
            "You have too many unused tokens: use quorum token-sign delete"
        }
        (api::AddTrustAnchor::NUMBER, ErrorCode::DeviceMemory) => {
            "A cluster has at most 2 trust anchors, of at most 6,980 bytes"
        }
        (api::AddTrustAnchor::NUMBER, ErrorCode::PublicKeyInvalid) => {
            "A trust anchor needs an RSA key of 2048, 3072 or 4096 bits, or an EC key on P-256, P-384 or P-521"
        }
        (api::AddTrustAnchor::NUMBER, ErrorCode::ArgumentsBad | ErrorCode::DataInvalid) => {
            "The trust anchor is not a valid X.509 certificate"
        }
        (api::AddTrustAnchor::NUMBER, ErrorCode::ActionProhibited) => {
            "The trust anchor is already registered"
        }
        (api::RemoveTrustAnchor::NUMBER, ErrorCode::ArgumentsBad) => {
            "There is no such trust anchor"
        }
        (api::RemoveTrustAnchor::NUMBER, ErrorCode::ActionProhibited) => {
            "You could not connect without this trust anchor: connect with a certificate from another one, or first use set-enforcement --level none"
        }
        (api::SetMtlsEnforcement::NUMBER, ErrorCode::ActionProhibited) => {
            "Only the user admin may do this, over a connection with a client certificate that a registered trust anchor signed: see register-trust-anchor and configure add-cluster. A protected cluster that has kmsuser cannot enforce mutual TLS"
        }
        (
            api::ImportKeyReplica::NUMBER | api::ImportUserReplica::NUMBER,
            ErrorCode::DataInvalid,
        ) => "The clusters are not clones: one must be created from a backup of the other",
        _ => return None,
    })
}

fn key_cause<'a, C: Command<'a>>(code: ErrorCode) -> Option<&'static str> {
    Some(match (C::NUMBER, code) {
        (api::GenerateKey::NUMBER, ErrorCode::AttributeValueInvalid | ErrorCode::KeySizeRange) => {
            "Invalid key length or attribute value: AES keys have 16, 24 or 32 bytes, generic secrets 1 to 800"
        }
        (
            api::GenerateKeyPair::NUMBER,
            ErrorCode::AttributeValueInvalid | ErrorCode::KeySizeRange,
        ) => {
            "Invalid modulus size or attribute value: RSA keys have 2048 to 4096 bits, in steps of 256"
        }
        (
            api::GenerateKey::NUMBER | api::GenerateKeyPair::NUMBER | api::UnwrapKey::NUMBER,
            ErrorCode::TooFewApprovers,
        ) => {
            "Too few of the key's users can approve: each approver must first run user register-key, and be its owner or in --share-crypto-users"
        }
        (api::DestroyObject::NUMBER, ErrorCode::ActionProhibited) => {
            "The key has destroyable=false, or it belongs to kmsuser in a protected cluster, where only KMS deletes such keys"
        }
        (api::DestroyObject::NUMBER, ErrorCode::ObjectHandleInvalid) => {
            "There is no such key, or it is not yours: admins can delete only keys that have a quorum"
        }
        (api::SetTrusted::NUMBER, ErrorCode::ActionProhibited) => {
            "The key belongs to kmsuser in a protected cluster, where only KMS changes such keys"
        }
        (api::SetAttributes::NUMBER, ErrorCode::ActionProhibited) => {
            "The key has modifiable=false, or it belongs to kmsuser in a protected cluster"
        }
        (api::ShareKey::NUMBER | api::UnshareKey::NUMBER, ErrorCode::ActionProhibited) => {
            "Session keys, public keys and the keys of kmsuser in a protected cluster cannot be shared or unshared"
        }
        (api::ShareKey::NUMBER | api::UnshareKey::NUMBER, ErrorCode::ArgumentsBad) => {
            "This user owns the key: name another crypto user"
        }
        (api::ShareKey::NUMBER, ErrorCode::KeyNameInUse) => {
            "The user in this command already finds another key with this key's label or ID, and one of the two has a quorum: have the owner of one key rename it with key set-attribute, preferably the key without a quorum, and repeat this command"
        }
        (api::ShareKey::NUMBER, ErrorCode::DeviceMemory) => {
            "A key can be shared with at most 64 users"
        }
        (api::UnshareKey::NUMBER, ErrorCode::TooFewApprovers) => {
            "Too few users would be left for the key's quorum: first share it with another user who has registered a key"
        }
        (api::Sign::NUMBER, ErrorCode::KeyFunctionNotPermitted) => {
            "Signing needs a private key with sign=true"
        }
        (api::WrapKey::NUMBER, ErrorCode::KeyFunctionNotPermitted) => {
            "The wrapping key needs wrap=true"
        }
        (api::UnwrapKey::NUMBER, ErrorCode::KeyFunctionNotPermitted) => {
            "The unwrapping key needs unwrap=true"
        }
        (api::WrapKey::NUMBER | api::UnwrapKey::NUMBER, ErrorCode::MechanismInvalid) => {
            "The key's protection rules refuse this algorithm: for example, a key with an unwrap template must list rsa-pkcs among its allowed mechanisms"
        }
        (api::WrapKey::NUMBER | api::UnwrapKey::NUMBER, ErrorCode::MechanismParamInvalid) => {
            "Invalid IV, hash function or tag length: a key with an unwrap template needs a tag of at least 96 bits"
        }
        (api::SetAttributes::NUMBER, ErrorCode::AttributeReadOnly) => {
            "The attribute cannot be set to this value by the user: it is fixed, or the change would weaken the protection of this key or of keys that it wraps"
        }
        (api::InitOperation::NUMBER, ErrorCode::KeyFunctionNotPermitted) => {
            "The key needs encrypt=true to encrypt, and decrypt=true to decrypt"
        }
        (
            api::ExportKeyReplica::NUMBER | api::ExportKeyReplicaTo::NUMBER,
            ErrorCode::ActionProhibited,
        ) => {
            "Session keys cannot be replicated, and keys with a quorum only by their owner, with --approval"
        }
        (api::ImportKeyReplica::NUMBER, ErrorCode::ActionProhibited) => {
            "The key already exists in the destination cluster"
        }
        (api::ImportKeyReplica::NUMBER, ErrorCode::KeyFunctionNotPermitted) => {
            "The key was not copied, because it belongs to kmsuser and the destination cluster is protected: first run `strongroom key unprotect --cluster ID`"
        }
        (api::ImportKeyReplica::NUMBER, ErrorCode::ArgumentsBad) => {
            "The key's owner and shared users must exist in the destination cluster: see user replicate"
        }
        _ => return None,
    })
}

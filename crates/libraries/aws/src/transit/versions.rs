//! The shapes of KMS with the member KeyVersion, which AWS lacks. It selects a version of a signing
//! key that the Vault port has rotated.
//!
//! A response names the version only if the request has selected one of a rotated key. Clients
//! compare it with their request, because an older node ignores the member.

use crate::kms::{
    BooleanType, CiphertextType, EchoedKeySpec, EncapsulationAlgorithmSpecList,
    EncryptionAlgorithmSpecList, KeyAgreementAlgorithmSpecList, KeyIdType, KeySpec, KeyUsageType,
    MessageType, PlaintextType, PublicKeyType, SigningAlgorithmSpec, SigningAlgorithmSpecList,
};
use crate::{integer, list, structure};

/// A client's message for a response that names another version than the request.
pub const VERSION_IGNORED: &str =
    "the node that answered cannot select a version of the key; finish the upgrade of all nodes";

integer!(Version);
list!(Versions of Version);

impl Version {
    /// Selects the version with which the Vault port signs.
    pub const CURRENT: Self = Self(0);
}

structure! {
    GetPublicKeyRequest {
        key_id: KeyIdType = "KeyId", required;
        key_version: Version = "KeyVersion", required;
    }
}

structure! {
    GetPublicKeyResponse {
        key_id: KeyIdType = "KeyId";
        public_key: PublicKeyType = "PublicKey";
        customer_master_key_spec: EchoedKeySpec = "CustomerMasterKeySpec";
        key_spec: KeySpec = "KeySpec";
        key_usage: KeyUsageType = "KeyUsage";
        encryption_algorithms: EncryptionAlgorithmSpecList = "EncryptionAlgorithms";
        signing_algorithms: SigningAlgorithmSpecList = "SigningAlgorithms";
        key_agreement_algorithms: KeyAgreementAlgorithmSpecList = "KeyAgreementAlgorithms";
        encapsulation_algorithms: EncapsulationAlgorithmSpecList = "EncapsulationAlgorithms";
        key_version: Version = "KeyVersion";
        other_key_versions: Versions = "OtherKeyVersions";
    }
}

structure! {
    SignRequest {
        key_id: KeyIdType = "KeyId", required;
        key_version: Version = "KeyVersion";
        message: PlaintextType = "Message", required;
        message_type: MessageType = "MessageType", required;
        signing_algorithm: SigningAlgorithmSpec = "SigningAlgorithm", required;
    }
}

structure! {
    SignResponse {
        key_id: KeyIdType = "KeyId";
        signature: CiphertextType = "Signature";
        signing_algorithm: SigningAlgorithmSpec = "SigningAlgorithm";
        key_version: Version = "KeyVersion";
    }
}

structure! {
    VerifyResponse {
        key_id: KeyIdType = "KeyId";
        signature_valid: BooleanType = "SignatureValid";
        signing_algorithm: SigningAlgorithmSpec = "SigningAlgorithm";
        key_version: Version = "KeyVersion";
    }
}

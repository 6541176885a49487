//! The calls of KMS that select a version of a key, with the member KeyVersion that AWS lacks.

use strongroom_aws::kms::{
    KeyIdType, KeySpec, KeyUsageType, MessageType, PlaintextType, PublicKeyType,
    SigningAlgorithmSpec,
};
use strongroom_aws::{integer, structure};

integer!(Version);

impl Version {
    pub(super) const CURRENT: Self = Self(0);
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
        key_version: Version = "KeyVersion";
        public_key: PublicKeyType = "PublicKey";
        key_spec: KeySpec = "KeySpec";
        key_usage: KeyUsageType = "KeyUsage";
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

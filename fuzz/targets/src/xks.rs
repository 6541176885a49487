//! The XKS proxy API: the first line is a path, and the rest is a body. What the proxy accepts is
//! what a second JSON reader finds there, and every message is written as bytes that read the same.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use strongroom_xks::{
    AAD_BYTES_MAX, Action, DATA_BYTES_MAX, Decrypted, Encrypted, ErrorResponse, HealthStatus,
    IV_BYTES, Invalid, KeyMetadata, Request, RequestMetadata, TAG_BYTES, Target,
};

pub(crate) fn run(data: &[u8]) {
    let mut lines = data.splitn(2, |byte| *byte == b'\n');
    let (path, body) = (lines.next().unwrap(), lines.next().unwrap_or_default());
    check_responses(body);
    let path = String::from_utf8_lossy(path);
    let Some(target) = Target::parse(&path) else {
        return;
    };
    assert_eq!(target.operation.path(target.uri_path, target.key_id), path);
    assert!(!target.key_id.contains(['/', '%']));
    let request = match Request::decode(target.operation, body) {
        Ok(request) => request,
        Err(invalid) => {
            let error = ErrorResponse::from(invalid);
            assert_eq!(ErrorResponse::decode(&error.encode()), Ok(error));
            return;
        }
    };
    assert_eq!(request.action.operation(), target.operation);
    let metadata = RequestMetadata::decode(target.operation, body);
    assert_eq!(metadata.as_ref(), Ok(&request.metadata));
    compare(&request, &serde_json::from_slice(body).unwrap());
    let written = request.encode();
    let again = Request::decode(target.operation, written.expose()).unwrap();
    assert!(again.encode().matches(written.expose()));
}

fn compare(request: &Request, sent: &Value) {
    for (name, text) in request.metadata.fields() {
        assert_eq!(sent["requestMetadata"][name], text);
    }
    let bytes = |name: &str| STANDARD.decode(sent[name].as_str().unwrap_or("")).unwrap();
    let (data, aad) = match &request.action {
        Action::GetKeyMetadata | Action::GetHealthStatus => return,
        Action::Encrypt { plaintext, aad, .. } => {
            assert!(plaintext.matches(&bytes("plaintext")));
            (plaintext.expose(), aad)
        }
        Action::Decrypt { ciphertext, aad } => {
            assert_eq!(ciphertext.data, bytes("ciphertext"));
            assert_eq!(ciphertext.metadata, bytes("ciphertextMetadata"));
            assert_eq!(ciphertext.iv, bytes("initializationVector"));
            assert_eq!(ciphertext.tag, bytes("authenticationTag"));
            assert!(IV_BYTES.contains(&ciphertext.iv.len()) && ciphertext.tag.len() == TAG_BYTES);
            (&ciphertext.data, aad)
        }
    };
    assert_eq!(*aad, bytes("additionalAuthenticatedData"));
    assert_eq!(sent["encryptionAlgorithm"], "AES_GCM");
    assert!(data.len() <= DATA_BYTES_MAX && aad.len() <= AAD_BYTES_MAX);
}

fn check_responses(body: &[u8]) {
    check_round_trip(body, KeyMetadata::decode, KeyMetadata::encode);
    check_round_trip(body, Encrypted::decode, Encrypted::encode);
    check_round_trip(body, Decrypted::decode, |it| it.encode().expose().clone());
    check_round_trip(body, HealthStatus::decode, HealthStatus::encode);
    check_round_trip(body, ErrorResponse::decode, ErrorResponse::encode);
}

fn check_round_trip<T>(
    body: &[u8],
    decode: fn(&[u8]) -> Result<T, Invalid>,
    encode: fn(&T) -> Vec<u8>,
) {
    if let Ok(message) = decode(body) {
        let written = encode(&message);
        assert_eq!(encode(&decode(&written).unwrap()), written);
    }
}

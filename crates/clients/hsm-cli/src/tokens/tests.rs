use serde_json::{Value, json};

use super::{Service, read_proof, write_proof, write_token};

fn written(write: impl FnOnce(&std::path::Path)) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("token");
    write(&path);
    serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap()
}

#[test]
fn token_files_have_the_aws_format() {
    // SHA-256 of "abc" (FIPS 180-4).
    let digest = "ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0=";
    let token = |service, key| written(|path| write_token(path, service, key, b"abc").unwrap());
    assert_eq!(
        token(Service::User, 0),
        json!({"version": "2.0", "approval_data": "YWJj", "token": digest, "signatures": []})
    );
    assert_eq!(
        token(Service::KeyUsage, 0x68_0006),
        json!({
            "version": "2.0", "service": "key-usage", "key_reference": "0x0000000000680006",
            "approval_data": "YWJj", "token": digest, "signatures": []
        })
    );
    assert_eq!(
        written(|path| write_proof(path, None, b"abc").unwrap()),
        json!({"version": "2.0", "tokens": [{"unsigned": "YWJj", "signed": ""}]})
    );
}

#[test]
fn the_signature_is_read_from_the_signed_field() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("token");
    write_proof(&path, Some(b"data"), b"abc").unwrap();
    let unsigned = read_proof(&path).unwrap_err().to_string();
    assert_eq!(unsigned, "No token signatures provided");
    let text = std::fs::read_to_string(&path).unwrap();
    let signed = text.replace("\"signed\": \"\"", "\"signed\": \"YWJj\"");
    std::fs::write(&path, signed).unwrap();
    assert_eq!(read_proof(&path).unwrap(), b"abc");
    std::fs::write(&path, "{\"password\": \"hunter2\"}").unwrap();
    let broken = read_proof(&path).unwrap_err().to_string();
    assert!(!broken.contains("hunter2"), "{broken}");
}

#[test]
fn a_wrapped_signature_saved_on_windows_is_read() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let text = r#"{"version": "2.0", "tokens": [{"unsigned": "", "signed": "YWJj|ZGVm"}]}"#;
    std::fs::write(&file, format!("\u{feff}{}", text.replace('|', "\r\n"))).unwrap();
    assert_eq!(super::read_proof(file.path()).ok().unwrap(), b"abcdef");
}

use std::path::PathBuf;

use super::{Kms, is_here, read, written};

/// Files that are written stay readable.
#[test]
fn the_file_of_the_ciphertext_has_these_bytes() {
    let text = "strongroom-unseal-secret 1\nAQIDBP8=\n";
    let ciphertext = [1, 2, 3, 4, 255];
    assert_eq!(written(&ciphertext), text);
    for saved in [text, &text.replace('\n', "\r\n"), text.trim_end()] {
        assert_eq!(read(saved).as_deref(), Some(&ciphertext[..]), "{saved:?}");
    }
    for other in [
        "",
        "AQIDBP8=\n",
        "strongroom-unseal-secret 2\nAQIDBP8=\n",
        "strongroom-unseal-secret 12\nAQIDBP8=\n",
        "strongroom-unseal-secret 1\nAQID BP8=\n",
    ] {
        assert_eq!(read(other), None, "{other}");
    }
}

#[test]
fn the_secret_does_not_travel_in_clear() {
    for host in ["localhost", "127.0.0.1", "[::1]"] {
        assert!(is_here(host), "{host}");
    }
    for endpoint in [
        "http://kms.example.com",
        "http://10.0.0.1:4599",
        "http://[2001:db8::1]",
    ] {
        let kms = Kms {
            endpoint: endpoint.to_owned(),
            region: "us-east-1".to_owned(),
            key: "alias/unseal".to_owned(),
            credentials_file: PathBuf::new(),
            ca: None,
        };
        let refused = kms.open().err().map(|error| error.to_string());
        assert!(
            refused.is_some_and(|text| text.contains("must be https")),
            "{endpoint}"
        );
    }
}

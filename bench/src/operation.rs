//! What a load asks for: the operations by name, as templates of requests, and what must be there before them.

/// An operation, and how to ask for it. In bodies `${key}` stands for a key's id, `${text}` for 64 bytes in Base64,
/// `${number}` for the number of the request and `${first}` for what [`Operation::first`] answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation<'a> {
    /// What it is called on the command line.
    pub name: &'a str,
    /// The operation of KMS.
    pub action: &'a str,
    /// The body of the CreateKey that makes its keys; empty when it needs none.
    pub create: &'a str,
    /// A call that must be made for each request, before.
    pub first: Option<First<'a>>,
    /// The body of its requests.
    pub body: &'a str,
    /// A member that good replies have.
    pub member: &'a str,
}

/// A call before another, and the member of its reply that the other needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct First<'a> {
    /// The operation of KMS.
    pub action: &'a str,
    /// The body.
    pub body: &'a str,
    /// The member.
    pub member: &'a str,
}

const SYMMETRIC: &str = r#"{"Description":"load"}"#;

macro_rules! signing {
    ($spec:literal, $algorithm:literal) => {
        Operation {
            name: concat!("Sign-", $spec),
            action: "Sign",
            create: concat!(r#"{"KeyUsage":"SIGN_VERIFY","KeySpec":""#, $spec, r#""}"#),
            first: None,
            body: concat!(
                r#"{"KeyId":"${key}","Message":"${text}","MessageType":"RAW","SigningAlgorithm":""#,
                $algorithm,
                r#""}"#
            ),
            member: "Signature",
        }
    };
}

macro_rules! data_key_pair {
    ($spec:literal) => {
        Operation {
            name: concat!("GenerateDataKeyPair-", $spec),
            action: "GenerateDataKeyPair",
            create: SYMMETRIC,
            first: None,
            body: concat!(r#"{"KeyId":"${key}","KeyPairSpec":""#, $spec, r#""}"#),
            member: "PublicKey",
        }
    };
}

macro_rules! with_context {
    ($start:literal, $name:literal) => {
        concat!(
            $start,
            ",\"",
            $name,
            r#"":{"tenant":"a","purpose":"load"}}"#
        )
    };
}

const ENCRYPT: &str = with_context!(
    r#"{"KeyId":"${key}","Plaintext":"${text}""#,
    "EncryptionContext"
);
const HMAC: &str = r#"{"KeyUsage":"GENERATE_VERIFY_MAC","KeySpec":"HMAC_256"}"#;

/// All operations that have a name.
pub const OPERATIONS: &[Operation<'static>] = &[
    Operation {
        name: "Encrypt",
        action: "Encrypt",
        create: SYMMETRIC,
        first: None,
        body: ENCRYPT,
        member: "CiphertextBlob",
    },
    Operation {
        name: "Decrypt",
        action: "Decrypt",
        create: SYMMETRIC,
        first: Some(First {
            action: "Encrypt",
            body: ENCRYPT,
            member: "CiphertextBlob",
        }),
        body: with_context!(r#"{"CiphertextBlob":"${first}""#, "EncryptionContext"),
        member: "Plaintext",
    },
    Operation {
        name: "GenerateDataKey",
        action: "GenerateDataKey",
        create: SYMMETRIC,
        first: None,
        body: with_context!(
            r#"{"KeyId":"${key}","KeySpec":"AES_256""#,
            "EncryptionContext"
        ),
        member: "CiphertextBlob",
    },
    data_key_pair!("RSA_2048"),
    data_key_pair!("RSA_4096"),
    signing!("ECC_NIST_P256", "ECDSA_SHA_256"),
    signing!("RSA_2048", "RSASSA_PKCS1_V1_5_SHA_256"),
    signing!("RSA_4096", "RSASSA_PKCS1_V1_5_SHA_256"),
    signing!("ML_DSA_65", "ML_DSA_SHAKE_256"),
    Operation {
        name: "GenerateMac",
        action: "GenerateMac",
        create: HMAC,
        first: None,
        body: r#"{"KeyId":"${key}","Message":"${text}","MacAlgorithm":"HMAC_SHA_256"}"#,
        member: "Mac",
    },
    Operation {
        name: "VerifyMac",
        action: "VerifyMac",
        create: HMAC,
        first: Some(First {
            action: "GenerateMac",
            body: r#"{"KeyId":"${key}","Message":"${text}","MacAlgorithm":"HMAC_SHA_256"}"#,
            member: "Mac",
        }),
        body: r#"{"KeyId":"${key}","Message":"${text}","MacAlgorithm":"HMAC_SHA_256","Mac":"${first}"}"#,
        member: "MacValid",
    },
    Operation {
        name: "DescribeKey",
        action: "DescribeKey",
        create: SYMMETRIC,
        first: None,
        body: r#"{"KeyId":"${key}"}"#,
        member: "KeyMetadata",
    },
    Operation {
        name: "CreateKey",
        action: "CreateKey",
        create: "",
        first: None,
        body: r#"{"Description":"load ${number}"}"#,
        member: "KeyMetadata",
    },
    Operation {
        name: "CreateKey-RSA_4096",
        action: "CreateKey",
        create: "",
        first: None,
        body: r#"{"KeyUsage":"SIGN_VERIFY","KeySpec":"RSA_4096"}"#,
        member: "KeyMetadata",
    },
    Operation {
        name: "GenerateRandom",
        action: "GenerateRandom",
        create: "",
        first: None,
        body: r#"{"NumberOfBytes":32}"#,
        member: "Plaintext",
    },
];

/// The operation called `name`, or an error that lists all.
pub fn operation(name: &str) -> Result<Operation<'static>, String> {
    let found = OPERATIONS.iter().find(|known| known.name == name);
    found.copied().ok_or_else(|| {
        let names: Vec<&str> = OPERATIONS.iter().map(|known| known.name).collect();
        format!("{name}: operations are {}", names.join(", "))
    })
}

/// What the places of a template stand for.
#[derive(Clone, Copy, Debug)]
pub struct Places<'a> {
    /// A key's id.
    pub key: &'a str,
    /// The number of the request.
    pub number: usize,
    /// What the first call answered.
    pub first: &'a str,
}

/// A body, its places filled in.
pub fn fill(template: &str, places: Places<'_>) -> String {
    template
        .replace("${key}", places.key)
        .replace("${text}", &text(places.number))
        .replace("${number}", &places.number.to_string())
        .replace("${first}", places.first)
}

/// 64 bytes in Base64, others for every number, so that no reply can be kept for the next request.
fn text(number: usize) -> String {
    use base64::Engine;
    let mut bytes = *b"what is encrypted under load: request 00000000000000000000 ... .";
    let digits = format!("{number:020}");
    if let Some(place) = bytes.get_mut(38..58) {
        place.copy_from_slice(digits.as_bytes());
    }
    base64::engine::general_purpose::STANDARD.encode(bytes)
}

#[cfg(test)]
mod tests {
    use super::{OPERATIONS, Places, fill, operation, text};

    #[test]
    fn every_template_becomes_json() {
        for operation in OPERATIONS {
            let places = Places {
                key: "k",
                number: 7,
                first: "Zmlyc3Q=",
            };
            let first = operation.first.map(|first| first.body);
            for body in [operation.create, operation.body]
                .into_iter()
                .chain(first)
                .filter(|body| !body.is_empty())
            {
                let filled = fill(body, places);
                let read: Result<serde_json::Value, _> = serde_json::from_str(&filled);
                assert!(read.is_ok(), "{}: {filled}", operation.name);
                assert!(!filled.contains("${"), "{}: {filled}", operation.name);
            }
        }
    }

    #[test]
    fn texts_differ() {
        assert_eq!(text(1).len(), 88);
        assert_ne!(text(1), text(2));
        assert_ne!(text(0), text(usize::MAX));
    }

    #[test]
    fn names_are_found() {
        assert!(operation("Sign-RSA_2048").is_ok_and(|found| found.action == "Sign"));
        assert!(operation("Sing").is_err_and(|told| told.contains("Encrypt, Decrypt")));
        assert!(operation("Encrypt").is_ok_and(|found| found.body.contains("EncryptionContext")));
    }
}

use strongroom_base::hex;

use super::*;

fn blob(digits: &str) -> Json {
    STANDARD.encode(hex::decode(digits).unwrap()).into()
}

#[tokio::test]
async fn a_key_that_cannot_be_fetched_computes_the_published_vectors() {
    let bench = Bench::new().await;
    let client = bench.client("a").await;
    let zeros = "00".repeat(16);
    // SP 800-38A F.2.1, and test case 2 of the GCM specification.
    for (mode, [key, iv, plaintext, ciphertext], tag) in [
        (
            1,
            [
                "2b7e151628aed2a6abf7158809cf4f3c",
                "000102030405060708090a0b0c0d0e0f",
                "6bc1bee22e409f96e93d7e117393172a",
                "7649abac8119b246cee98e9b12e9197d",
            ],
            "",
        ),
        (
            9,
            [
                &zeros,
                &zeros[..24],
                &zeros,
                "0388dace60b6a392f328c2b971b2fe78",
            ],
            "ab6e47d42cec13bdf53a67b21257bddf",
        ),
    ] {
        let input = json!({
            "Object": {"ObjectType": 2, "KeyFormatType": 1, "Material": blob(key), "Algorithm": 3, "Length": 128},
            "Attributes": [active(), attribute(name::EXTRACTABLE, Scalar::Boolean(false))],
        });
        let id = client.call("Register", input).await.unwrap()["UniqueIdentifier"].take();
        assert_eq!(client.on("Get", &id).await, Err("NotExtractable"));
        let input = |data: &str| json!({"Parameters": {"BlockCipherMode": mode}, "Iv": blob(iv), "Data": blob(data)});
        let encrypted = client.with("Encrypt", &id, input(plaintext)).await.unwrap();
        assert_eq!(encrypted["Data"], blob(ciphertext));
        assert_eq!(encrypted["Tag"].as_str().unwrap_or_default(), blob(tag));
        let decrypted = client
            .with("Decrypt", &id, input(&format!("{ciphertext}{tag}")))
            .await;
        assert_eq!(decrypted.unwrap()["Data"], blob(plaintext));
    }
}

#[tokio::test]
async fn the_smallest_and_largest_messages_decrypt() {
    let bench = Bench::new().await;
    let client = bench.client("a").await;
    let id = client.create(vec![active()]).await.unwrap();
    for (parameters, associated) in [
        (json!({"BlockCipherMode": 1, "PaddingMethod": 3}), 0),
        (json!({"BlockCipherMode": 9, "TagLength": 12}), 16 << 10),
    ] {
        for length in [0, crate::cipher::PLAINTEXT_BYTES_MAX] {
            let data = STANDARD.encode(vec![7; length]);
            let mut input = json!({"Parameters": parameters, "Iv": null, "Data": data});
            input["AssociatedData"] = STANDARD.encode(vec![1; associated]).into();
            let encrypted = client.with("Encrypt", &id, input.clone()).await.unwrap();
            for member in ["Data", "Iv", "Tag"] {
                input[member] = encrypted[member].clone();
            }
            assert_eq!(
                client.with("Decrypt", &id, input).await.unwrap()["Data"],
                data
            );
        }
    }
}

#[tokio::test]
async fn unsuitable_parameters_and_keys_are_refused() {
    let bench = Bench::new().await;
    let client = bench.client("a").await;
    let id = client.create(vec![active()]).await.unwrap();
    for (parameters, error) in [
        (json!({}), "MissingData"),
        (json!({"BlockCipherMode": 1}), "InvalidField"),
        (json!({"BlockCipherMode": 2}), "FeatureNotSupported"),
        (
            json!({"BlockCipherMode": 9, "TagLength": 4}),
            "InvalidField",
        ),
        (
            json!({"BlockCipherMode": 9, "RandomIv": true}),
            "InvalidField",
        ),
    ] {
        let input = json!({"Parameters": parameters});
        assert_eq!(
            client.with("Encrypt", &id, input).await,
            Err(error),
            "{parameters}"
        );
    }
    for length in [0, 15, 16, 40] {
        let input = json!({"Data": STANDARD.encode(vec![0; length])});
        assert_eq!(
            client.with("Decrypt", &id, input).await,
            Err("CryptographicFailure")
        );
    }
    for (name, value, operation, error) in [
        (
            name::USAGE_MASK,
            Scalar::Integer(8),
            "Encrypt",
            "PermissionDenied",
        ),
        (
            name::PROTECT_STOP_DATE,
            Scalar::DateTime(0),
            "Encrypt",
            "PermissionDenied",
        ),
        (
            name::PROCESS_START_DATE,
            Scalar::DateTime(i64::MAX),
            "Decrypt",
            "PermissionDenied",
        ),
        (name::SENSITIVE, Scalar::Boolean(true), "Get", "Sensitive"),
    ] {
        let id = client
            .create(vec![active(), attribute(name, value)])
            .await
            .unwrap();
        assert_eq!(client.on(operation, &id).await, Err(error), "{name}");
    }
}

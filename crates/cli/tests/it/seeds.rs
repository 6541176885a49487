//! Seeded servers: the same file gives the same keys, on any server and after every reset.

use std::path::Path;

use serde_json::{Value, json};
use strongroom_testkit::{Client, Server, base64};

use crate::{program, scratch, scratch_in_memory};

const EVERY_KIND: &str = include_str!("seeds/every_kind.toml");
const LOCAL_KMS: &str = include_str!("seeds/local-kms.yaml");
const ORDERS: &str = "0a0a0a0a-0000-4000-8000-000000000000";
const ACCOUNT: &str = "111122223333";
/// Where the seed has keys.
const REGIONS: [&str; 3] = ["us-east-1", "eu-central-1", "cn-north-1"];

fn seeded(data: &Path, name: &str, seed: &str) -> Server {
    let path = data.with_file_name(name);
    std::fs::write(&path, seed).unwrap();
    Server::dev_with(&program(), data, &["--seed", path.to_str().unwrap()])
}

fn root(server: &Server, region: &str) -> Client {
    server.client_as(ACCOUNT, "test").in_region(region)
}

/// Everything that is told of the keys in `region` but dates: metadata, public keys and materials.
fn told(client: &mut Client) -> Vec<Value> {
    let listed = client.ok("ListKeys", &json!({}));
    let mut keys: Vec<Value> = Vec::new();
    for key in listed["Keys"].as_array().unwrap() {
        let key = json!({"KeyId": key["KeyId"]});
        let mut metadata = client.ok("DescribeKey", &key)["KeyMetadata"].clone();
        metadata["CreationDate"] = Value::Null;
        let public = client.reply("GetPublicKey", &key).json()["PublicKey"].clone();
        let all = json!({"KeyId": key["KeyId"], "IncludeKeyMaterial": "ALL_KEY_MATERIAL"});
        let listed = client.reply("ListKeyRotations", &all).json();
        let listed = listed["Rotations"].as_array().cloned().unwrap_or_default();
        let ids: Vec<Value> = listed
            .iter()
            .map(|one| one["KeyMaterialId"].clone())
            .collect();
        keys.push(json!({"metadata": metadata, "public": public, "materials": ids}));
    }
    keys.sort_by_key(|key| key["metadata"]["KeyId"].to_string());
    keys
}

fn encrypt(client: &mut Client, key: &str) -> Value {
    let input = json!({"KeyId": key, "Plaintext": base64(b"hello")});
    client.ok("Encrypt", &input)["CiphertextBlob"].clone()
}

fn decrypts(client: &mut Client, ciphertext: &Value) {
    let opened = client.ok("Decrypt", &json!({"CiphertextBlob": ciphertext}));
    assert_eq!(opened["Plaintext"], base64(b"hello"));
}

#[test]
fn two_servers_with_one_seed_have_the_same_keys() {
    let ((_one, one), (_other, other)) = (scratch(), scratch());
    let one = seeded(&one, "seed.toml", EVERY_KIND);
    let other = seeded(&other, "seed.toml", EVERY_KIND);
    let mut count = 0;
    for region in REGIONS {
        let (mut one, mut other) = (root(&one, region), root(&other, region));
        let keys = told(&mut one);
        assert_eq!(keys, told(&mut other));
        count += keys.len();
        for key in &keys {
            let metadata = &key["metadata"];
            let is_symmetric = metadata["KeySpec"] == "SYMMETRIC_DEFAULT";
            if is_symmetric && metadata["Enabled"] == true {
                let ciphertext = encrypt(&mut one, metadata["KeyId"].as_str().unwrap());
                decrypts(&mut other, &ciphertext);
            }
        }
    }
    assert_eq!(count, EVERY_KIND.matches("[[account.key]]").count());
    let mut client = root(&one, "us-east-1");
    let orders = client.ok("DescribeKey", &json!({"KeyId": "alias/orders"}));
    // It must not change with a release: people keep what they encrypted.
    let known = "6ce8f9d076dc3a3652c98e5cfe5b7d9c6f5947906bdaa8b86efc24fc0e3bf291";
    assert_eq!(orders["KeyMetadata"]["CurrentKeyMaterialId"], known);
    assert_eq!(orders["KeyMetadata"]["Origin"], "AWS_KMS");
    client.ok("RotateKeyOnDemand", &json!({"KeyId": ORDERS}));
}

#[test]
fn a_seed_has_people_who_may_what_it_says() {
    let (_folder, data) = scratch();
    let server = seeded(&data, "seed.toml", EVERY_KIND);
    let mut alice = server.client_as("AKIASEEDEDALICE00001", "the secret of alice");
    alice.ok("ListKeys", &json!({}));
    alice.ok("DescribeKey", &json!({"KeyId": ORDERS}));
    let plaintext = base64(b"hello");
    let mut encrypt =
        json!({"KeyId": ORDERS, "Plaintext": plaintext, "EncryptionContext": {"shop": "1"}});
    alice.ok("Encrypt", &encrypt);
    encrypt["EncryptionContext"] = json!({"shop": "2"});
    assert_eq!(
        alice.reply("Encrypt", &encrypt).error(),
        "AccessDeniedException"
    );
    let mut root = server.client_as("AKIASEEDEDROOT000001", "the secret of the root");
    let tags = root.ok("ListResourceTags", &json!({"KeyId": ORDERS}));
    assert_eq!(
        tags["Tags"],
        json!([{"TagKey": "project", "TagValue": "shop"}])
    );
    let plan = root.ok("GetKeyRotationStatus", &json!({"KeyId": ORDERS}));
    assert_eq!(plan["RotationPeriodInDays"], 180);
}

#[test]
fn what_is_there_already_stays_when_a_seeded_server_starts_again() {
    let (_folder, data) = scratch();
    let mut server = seeded(&data, "seed.toml", EVERY_KIND);
    let mut client = root(&server, "us-east-1");
    let description = json!({"KeyId": ORDERS, "Description": "changed"});
    client.ok("UpdateKeyDescription", &description);
    client.ok("DeleteAlias", &json!({"AliasName": "alias/orders"}));
    server.terminate();
    server.restart();
    let mut client = root(&server, "us-east-1");
    let found = client.ok("DescribeKey", &json!({"KeyId": "alias/orders"}));
    assert_eq!(found["KeyMetadata"]["Description"], "changed");
    let grants = client.ok("ListGrants", &json!({"KeyId": ORDERS}));
    assert_eq!(grants["Grants"].as_array().unwrap().len(), 1);
}

#[test]
fn nothing_goes_wrong_on_demand_with_a_seed() {
    let (_folder, data) = scratch();
    let paths = ["seed.toml", "faults.toml"].map(|name| data.with_file_name(name));
    let faults = "[[fault]]\noperations = [\"CreateKey\"]\nerror = \"KMSInternalException\"\n";
    for (path, text) in paths.iter().zip([EVERY_KIND, faults]) {
        std::fs::write(path, text).unwrap();
    }
    let [seed, faults] = paths.each_ref().map(|path| path.to_str().unwrap());
    let server = Server::dev_with(&program(), &data, &["--seed", seed, "--faults", faults]);
    let mut client = root(&server, "us-east-1");
    for _ in 0..2 {
        client.ok("DescribeKey", &json!({"KeyId": "alias/orders"}));
        let reply = client.reply("CreateKey", &json!({}));
        assert_eq!(reply.error(), "KMSInternalException");
        assert_eq!(client.control("POST", "reset", &json!({})).status, 200);
    }
}

#[test]
fn a_seed_of_local_kms_is_taken_as_it_is() {
    let (_folder, data) = scratch();
    let server = seeded(&data, "seed.yaml", LOCAL_KMS);
    let mut client = server.client();
    let ciphertext = encrypt(&mut client, "alias/shop");
    decrypts(&mut client, &ciphertext);
    let states: Vec<_> = told(&mut client)
        .iter()
        .map(|key| {
            let told = &key["metadata"];
            let text = |name: &str| told[name].as_str().unwrap().to_owned();
            let materials = key["materials"].as_array().unwrap().len();
            (
                text("KeyId"),
                text("KeySpec"),
                text("Origin"),
                text("KeyState"),
                materials,
            )
        })
        .collect();
    let key = |id: &str, spec: &str, origin: &str, state: &str, materials| {
        (
            id.to_owned(),
            spec.to_owned(),
            origin.to_owned(),
            state.to_owned(),
            materials,
        )
    };
    let symmetric = "SYMMETRIC_DEFAULT";
    assert_eq!(
        states,
        [
            key(
                "1a1a1a1a-0000-4000-8000-000000000001",
                symmetric,
                "EXTERNAL",
                "PendingImport",
                0
            ),
            key(
                "1a1a1a1a-0000-4000-8000-000000000002",
                symmetric,
                "EXTERNAL",
                "Enabled",
                1
            ),
            key(
                "1a1a1a1a-0000-4000-8000-000000000003",
                "ECC_NIST_P256",
                "AWS_KMS",
                "Enabled",
                0
            ),
            key(
                "1a1a1a1a-0000-4000-8000-000000000004",
                symmetric,
                "AWS_KMS",
                "Enabled",
                2
            ),
            key(
                "1a1a1a1a-0000-4000-8000-000000000005",
                "RSA_2048",
                "AWS_KMS",
                "Enabled",
                0
            ),
        ]
    );
}

#[test]
fn a_seed_that_cannot_be_applied_says_where_and_why() {
    let (_folder, data) = scratch_in_memory();
    let key = "[[account]]\nid = \"111122223333\"\n[[account.key]]\nid = \"0a0a0a0a-0000-4000-8000-000000000000\"\n";
    let yaml = "Keys:\n  Symmetric:\n    Aes:\n      - Metadata:\n          KeyId: 1a1a1a1a-0000-4000-8000-000000000004\n";
    for (name, seed, line, reason) in [
        (
            "seed.toml",
            "[[account]]\nid = true".to_owned(),
            "line 2",
            "invalid type",
        ),
        (
            "seed.toml",
            format!("{key}colour = 1"),
            "line 5",
            "unknown field",
        ),
        (
            "seed.toml",
            "[[account]]\n\nid = \"1\"".to_owned(),
            "line 3",
            "12 digits",
        ),
        ("seed.toml", key.replace("0a0a", "key"), "line 4", "UUID"),
        (
            "seed.toml",
            format!("{key}region = \"Mars\""),
            "line 4",
            "a Region name such as",
        ),
        (
            "seed.toml",
            format!("{key}spec = \"AES\""),
            "line 4",
            "keySpec",
        ),
        (
            "seed.toml",
            format!("{key}spec = \"RSA_2048\"\nusage = \"SIGN_VERIFY\""),
            "line 4",
            "PKCS#1",
        ),
        (
            "seed.toml",
            format!("{key}materials = [{{ hex = \"00\" }}]"),
            "line 4",
            "32 bytes",
        ),
        (
            "seed.toml",
            format!("{key}materials = [{{ pem = \"no\" }}]"),
            "line 4",
            "key material is not valid",
        ),
        (
            "seed.toml",
            format!("{key}policy = \"{{}}\""),
            "line 4",
            "MalformedPolicyDocumentException",
        ),
        (
            "seed.toml",
            format!("{key}aliases = [\"my orders\"]"),
            "line 4",
            "alias/",
        ),
        (
            "seed.toml",
            format!(
                "{key}{}",
                key.replace("[[account]]\nid = \"111122223333\"\n", "")
            ),
            "line 6",
            "twice",
        ),
        (
            "seed.yaml",
            format!("{yaml}        Colour: 1"),
            "line 6",
            "unknown field",
        ),
        (
            "seed.yaml",
            format!("{yaml}        BackingKeys:\n          - xyz"),
            "line 5",
            "hexadecimal",
        ),
        (
            "seed.yml",
            format!("{yaml}Aliases:\n  - AliasName: alias/a\n    TargetKeyId: b"),
            "line 8",
            "no such key",
        ),
    ] {
        let path = data.with_file_name(name);
        std::fs::write(&path, &seed).unwrap();
        let arguments = ["--seed", path.to_str().unwrap()];
        let ending = Server::try_dev_with(&program(), &data, &arguments).err();
        let told = ending.expect(&seed).stderr;
        for part in [name, line, reason] {
            assert!(told.contains(part), "{part} is not told of {seed}: {told}");
        }
    }
}

#[test]
fn nothing_but_dev_takes_a_seed() {
    for command in ["serve", "init"] {
        let told = program()
            .run([command, "--config", "c", "--seed", "s"])
            .failed();
        assert!(told.contains("unexpected argument '--seed'"), "{told}");
    }
}

#[test]
fn credentials_that_other_emulators_take_are_a_root() {
    let (_folder, data) = scratch();
    let server = Server::dev(&program(), &data);
    let home = "000000000000";
    for (id, secret, token, account) in [
        ("test", "test", None, Some(home)),
        ("testing", "testing", Some("testing"), Some(home)),
        ("dummy", "dummy", None, Some(home)),
        (ACCOUNT, "test", None, Some(ACCOUNT)),
        ("dummy", "other", None, None),
        ("testing", "testing", Some("other"), None),
        // What looks like AWS's is a deleted key, or a real one that came here by mistake.
        ("AKIAIOSFODNN7EXAMPLE", "AKIAIOSFODNN7EXAMPLE", None, None),
    ] {
        let mut client = server.client_as(id, secret);
        if let Some(token) = token {
            client = client.with_header("x-amz-security-token", token);
        }
        let reply = client.reply("CreateKey", &json!({}));
        let made = reply.json()["KeyMetadata"]["AWSAccountId"].clone();
        assert_eq!(made.as_str(), account, "{id} {secret} {}", reply.text());
        if account.is_none() {
            assert_eq!(
                reply.error(),
                "UnrecognizedClientException",
                "{id} {secret}"
            );
        }
    }
}

/// What a new server with this seed has, and what another has after a reset, are the same.
#[test]
fn after_a_reset_a_server_is_as_after_its_first_start() {
    let (_folder, data) = scratch();
    let mut server = seeded(&data, "seed.toml", EVERY_KIND);
    let before = REGIONS.map(|region| told(&mut root(&server, region)));
    let mut client = root(&server, "us-east-1");
    let old = encrypt(&mut client, ORDERS);
    let other = client.create_key();
    client.ok("ScheduleKeyDeletion", &json!({"KeyId": ORDERS}));
    let session = server
        .client()
        .query("Action=GetSessionToken&Version=2011-06-15")
        .text();
    let elsewhere = server.client().create_key();

    // With faults that would leave no room for the seed.
    let faults = client.control("GET", "faults", &json!({})).text();
    let quotas = json!({"quotas": {"resources": {"keys": 1}}});
    assert_eq!(client.control("PUT", "faults", &quotas).status, 200);
    let reply = client.control("POST", "reset", &json!({}));
    assert_eq!((reply.status, reply.text().as_str()), (200, "{}"));
    assert_eq!(
        REGIONS.map(|region| told(&mut root(&server, region))),
        before
    );
    decrypts(&mut client, &old);
    assert_eq!(client.control("GET", "faults", &json!({})).text(), faults);
    for (client, key) in [(&mut client, other), (&mut server.client(), elsewhere)] {
        assert_eq!(
            client.reply("DescribeKey", &json!({"KeyId": key})).error(),
            "NotFoundException"
        );
    }
    let part = |name: &str| {
        let (_, rest) = session.split_once(&format!("<{name}>")).unwrap();
        rest.split_once('<').unwrap().0.to_owned()
    };
    let mut session = server
        .client_as(&part("AccessKeyId"), &part("SecretAccessKey"))
        .with_header("x-amz-security-token", &part("SessionToken"));
    assert_eq!(
        session.reply("ListKeys", &json!({})).error(),
        "UnrecognizedClientException"
    );

    let mut alice = server.client_as("AKIASEEDEDALICE00001", "the secret of alice");
    assert_eq!(
        alice.control("POST", "reset", &json!({})).error(),
        "AccessDeniedException"
    );
    server.terminate();
    let told = program()
        .run(["audit", "list", "--json", "--data", data.to_str().unwrap()])
        .succeeded();
    let events = |name: &str| told.lines().filter(|event| event.contains(name)).count();
    assert_eq!(events("\"Reset\""), 1, "{told}");
    assert_eq!(events("\"ScheduleKeyDeletion\""), 1);
}

/// Makers of keys go on through many resets: after the last, no key is there that was begun before.
#[test]
fn calls_under_way_bring_nothing_back() {
    let (_folder, data) = scratch_in_memory();
    let server = Server::dev(&program(), &data);
    std::thread::scope(|scope| {
        let makers: Vec<_> = (0..4)
            .map(|_| {
                let mut client = server.client();
                scope.spawn(move || {
                    let replies = (0..100).map(|_| client.reply("CreateKey", &json!({})));
                    replies.filter(|reply| reply.status == 200).count()
                })
            })
            .collect();
        let mut client = server.client();
        while !makers.iter().all(|maker| maker.is_finished()) {
            let reply = client.control("POST", "reset", &json!({}));
            assert_eq!(reply.status, 200, "{}", reply.text());
        }
        let made: usize = makers.into_iter().map(|maker| maker.join().unwrap()).sum();
        assert!(made > 0);
    });
    let mut client = server.client();
    client.control("POST", "reset", &json!({}));
    assert_eq!(client.ok("ListKeys", &json!({}))["Keys"], json!([]));
    client.create_key();
}

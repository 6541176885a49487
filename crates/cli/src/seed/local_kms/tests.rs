use std::path::Path;

use strongroom_server::development::seeds::Seed;

use super::{instant, read};
use crate::config::documents::Lines;
use crate::seed::Source;

const ID: &str = "1a1a1a1a-0000-4000-8000-000000000001";
const SECRET: &str = "5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c";

fn seed(text: &str) -> Result<Seed, String> {
    let source = Source {
        path: Path::new("seed.yaml"),
        text,
        lines: Lines::of(text),
    };
    let region = "us-east-1".parse().unwrap();
    read(&source, ("000000000000".parse().unwrap(), &region)).map_err(|error| error.to_string())
}

/// KeySpec, KeyUsage and aliases of the only key.
fn only(text: &str) -> (String, String, Vec<String>) {
    let seed = seed(text).unwrap();
    let [key] = &seed.keys[..] else {
        panic!("{} keys", seed.keys.len());
    };
    assert_eq!(key.name.id.as_str(), ID);
    let told = |name: &str| key.creation[name].as_str().unwrap().to_owned();
    (told("KeySpec"), told("KeyUsage"), key.aliases.clone())
}

#[test]
fn every_form_of_the_file_is_read() {
    let aliases = format!("Aliases:\n- AliasName: a\n  TargetKeyId: {ID}\n");
    let key = format!("Metadata: {{KeyId: {ID}, Enabled: true}}\n");
    let by_kind = |kind: &str, secret: &str| {
        format!(
            "Keys:\n  Symmetric:\n    {kind}:\n    - {key}      BackingKeys: [\"{secret}\"]\n{aliases}"
        )
    };
    let oldest = format!("Keys:\n- {key}  BackingKeys: [{SECRET}]\n{aliases}");
    let newest = |spec: &str| {
        format!(
            "Version: 2\nKeys:\n- KeyId: {ID}\n  Metadata: {{KeySpec: {spec}}}\n  \
             NextKeyRotation: 2099-01-01\n  Material:\n    BackingKeys: [{SECRET}]\n{aliases}"
        )
    };
    let symmetric = ("SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT");
    let hmac = |spec| (spec, "GENERATE_VERIFY_MAC");
    for (text, (spec, usage)) in [
        (by_kind("Aes", SECRET), symmetric),
        (by_kind("Hmac", SECRET), hmac("HMAC_256")),
        (by_kind("Hmac", &SECRET.repeat(2)), hmac("HMAC_512")),
        (oldest, symmetric),
        (newest("SYMMETRIC_DEFAULT"), symmetric),
        (newest("HMAC_256"), hmac("HMAC_256")),
    ] {
        let expected = (
            spec.to_owned(),
            usage.to_owned(),
            vec!["alias/a".to_owned()],
        );
        assert_eq!(only(&text), expected, "{text}");
    }
    for empty in ["Keys:\n", "Keys: []\n", "Aliases: []\n"] {
        assert!(seed(empty).unwrap().keys.is_empty(), "{empty}");
    }
}

#[test]
fn what_does_not_fit_is_told_by_its_line() {
    for (text, reason) in [
        ("Keys:\n- Metadata: {}\n", "seed.yaml: a key has no KeyId"),
        ("Keys:\nKeys:\n", "remove one, or merge them"),
        ("Keys: []\n---\nAliases: []", "remove the `---`"),
        ("Aliases:\n  AliasName: a", "after `- `"),
        ("Aliases:\n- AliasName:\n", "remove the entry"),
        ("Aliases:\n- AliasName:a\n", "after each colon"),
        ("Aliases:\n- AliasName:\u{a0}a\n", "retype it"),
        ("```yaml\nKeys:\n```", "code fence; remove it"),
        (
            &format!("Keys:\n- KeyId: {ID}\n  Metadata: {{KeySpec: RSA_2048}}\n"),
            "line 2: PrivateKeyPem is missing",
        ),
        (
            &format!("Keys:\n- KeyId: {ID}\n  Metadata: {{}}\n  BackingKeys: [hunter2]\n"),
            "line 2: BackingKeys must be hexadecimal",
        ),
        (
            &format!("Keys: []\nAliases:\n- AliasName: a\n  TargetKeyId: {ID}\n"),
            "line 4: the file has no such key",
        ),
    ] {
        let error = seed(text).err().unwrap();
        assert!(error.ends_with(reason), "{error}");
    }
}

#[test]
fn dates_may_lack_time_and_offset() {
    let known = instant("2019-09-12T00:00:00+00:00").unwrap();
    for date in [
        "2019-09-12",
        "2019-09-12T00:00:00",
        "2019-09-12 02:00:00+02:00",
    ] {
        assert_eq!(instant(date), Some(known), "{date}");
    }
    assert_eq!(instant("tomorrow"), None);
}

#[test]
fn keys_without_values_are_empty() {
    for text in [
        "",
        "# none\n",
        "Keys:\n---\n",
        "---\n",
        "Aliases:\n",
        "Keys: ~\nAliases: null\n",
        "Keys:\n  Symmetric:\n  Asymmetric:\n",
        "Keys:\n  Symmetric:\n    Aes:\n    Hmac:\n  Asymmetric:\n    Rsa:\n    Ecc:\n",
    ] {
        assert_eq!(seed(text).map(|seed| seed.keys.len()), Ok(0), "{text}");
    }
    for rest in [
        "Metadata:",
        "BackingKeys:",
        "Material:",
        "NextKeyRotation: ''",
        "Metadata: {KeySpec: '', KeyUsage: encrypt_decrypt}",
    ] {
        let (spec, usage, _) = only(&format!("Keys:\n- KeyId: ' {ID} '\n  {rest}\n"));
        assert_eq!((&*spec, &*usage), ("SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT"));
    }
}

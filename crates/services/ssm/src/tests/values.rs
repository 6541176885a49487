use serde_json::json;
use strongroom_base::hex;
use strongroom_core::storage::records::{Record, TagRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_store::Name;

use super::Bench;
use crate::comparison::compare;
use crate::from_backup::SavedParameter;
use crate::name::ParameterName;
use crate::queries::{self, HISTORY};
use crate::records::{HistoryRecord, Kind, ParameterRecord, Tier, Version};

impl Bench {
    fn saved(&self, path: &str) -> SavedParameter {
        let name = ParameterName::at(&(self.root().account, "us-east-1".parse().unwrap()), path);
        let found = queries::parameter(&self.core.records, &name)
            .unwrap()
            .unwrap();
        SavedParameter::read(&self.core.records, found.record.clone()).unwrap()
    }
}

#[tokio::test]
async fn a_history_keeps_its_last_hundred_versions_and_every_labelled_one() {
    let mut bench = Bench::new().await;
    for number in 1..=111 {
        assert_eq!(
            bench.put("a", json!({"Value": number.to_string()})).await,
            Ok(json!(number))
        );
    }
    bench.restart().await;
    let input = json!({"Name": "/a", "WithDecryption": true, "MaxResults": 33});
    let values = bench
        .walk(&bench.root(), "GetParameterHistory", input, "Value")
        .await;
    assert_eq!(
        values,
        json!(Vec::from_iter((12..=111).map(|it| it.to_string())))
    );
    assert_eq!(bench.get("a:11").await, Err("ParameterVersionNotFound"));
    let pages = bench
        .core
        .records
        .all_readable::<HistoryRecord>(HISTORY)
        .unwrap();
    assert_eq!(
        pages
            .records
            .iter()
            .flat_map(|page| &page.record.versions)
            .count(),
        99
    );
    assert!(
        bench
            .saved("a")
            .record
            .keys
            .into_values()
            .flatten()
            .eq(12..=111)
    );

    let label = json!({"Name": "a", "ParameterVersion": 12, "Labels": ["kept"]});
    bench
        .ssm("LabelParameterVersion", label.clone())
        .await
        .unwrap();
    assert_eq!(
        bench.put("a", json!({})).await,
        Err("ParameterMaxVersionLimitExceeded")
    );
    assert_eq!(bench.get("a:kept").await, Ok(json!("12")));
    bench.ssm("UnlabelParameterVersion", label).await.unwrap();
    assert_eq!(bench.put("a", json!({})).await, Ok(json!(112)));
}

#[tokio::test]
async fn one_call_deletes_ten_full_histories() {
    let bench = Bench::new().await;
    for _ in 0..105 {
        bench.put("0", json!({"Type": "String"})).await.unwrap();
    }
    let (mut saved, names) = (
        bench.saved("0"),
        Vec::from_iter((0..10).map(|it| it.to_string())),
    );
    assert!(
        saved
            .recover(&bench.core, Changes::default())
            .await
            .is_err()
    );
    for name in &names[1..] {
        saved.record.name.path.clone_from(name);
        assert!(saved.recover(&bench.core, Changes::default()).await.is_ok());
        assert_eq!(bench.get(&format!("{name}:6")).await, Ok(json!("value")));
    }
    let output = bench.ssm("DeleteParameters", json!({"Names": names})).await;
    assert_eq!(output.unwrap()["DeletedParameters"], json!(names));
    assert!(!bench.core.records.has_any(HISTORY, &[]).unwrap());
    assert_eq!(bench.get("9").await, Err("ParameterNotFound"));
    assert_eq!(bench.put("9", json!({})).await, Ok(json!(1)));
    let output = bench
        .ssm("DeleteParameters", json!({"Names": ["9", "/9", "9"]}))
        .await;
    assert_eq!(output.unwrap()["DeletedParameters"], json!(["/9", "9"]));
}

#[tokio::test]
async fn a_large_history_is_recovered_whole_after_an_interruption() {
    let bench = Bench::new().await;
    let value = |number: usize| format!("{number}{}", "€".repeat(8000));
    let mut saved = Vec::new();
    for number in 1..=59 {
        let input = json!({"Type": "String", "Value": value(number)});
        bench.put("a", input).await.unwrap();
        saved.extend([5, 59].contains(&number).then(|| bench.saved("a")));
    }
    let delete = async || bench.ssm("DeleteParameter", json!({"Name": "a"})).await;
    let values = async || {
        let input = json!({"Name": "a"});
        bench
            .walk(&bench.root(), "GetParameterHistory", input, "Value")
            .await
    };
    delete().await.unwrap();
    let conflicting = Changes::default().relying_on(Name::new(HISTORY, &[b"absent"]), 1);
    assert!(saved[1].recover(&bench.core, conflicting).await.is_err());
    assert!(bench.core.records.has_any(HISTORY, &[]).unwrap());
    assert_eq!(bench.get("a").await, Err("ParameterNotFound"));

    // The pages that are left do not enter the history from an earlier backup.
    saved[0]
        .recover(&bench.core, Changes::default())
        .await
        .unwrap();
    for number in 6..=12 {
        let input = json!({"Type": "String", "Value": value(number)});
        bench.put("a", input).await.unwrap();
    }
    assert!(values().await == json!(Vec::from_iter((1..=12).map(value))));
    delete().await.unwrap();

    saved[1]
        .recover(&bench.core, Changes::default())
        .await
        .unwrap();
    assert!(values().await == json!(Vec::from_iter((1..=59).map(value))));
    delete().await.unwrap();
    assert!(!bench.core.records.has_any(HISTORY, &[]).unwrap());
}

#[tokio::test]
async fn the_largest_versions_fit_their_page() {
    let bench = Bench::new().await;
    let input = json!({
        "Value": "😀".repeat(3400),
        "Tier": "Advanced",
        "Description": "€".repeat(1024),
        "AllowedPattern": format!(".*|{}", "€".repeat(1021)),
    });
    for _ in 0..20 {
        bench.put("a", input.clone()).await.unwrap();
    }
    assert_eq!(bench.get("a:19").await.unwrap(), input["Value"]);
}

#[tokio::test]
async fn sizes_count_characters_and_choose_the_tier() {
    let bench = Bench::new().await;
    let invalid = Err("ValidationException");
    for (kind, letter, count, tier, expected) in [
        ("String", "😀", 4096, Some("Standard"), Ok("Standard")),
        ("String", "é", 4097, Some("Standard"), invalid),
        ("String", "a", 4097, None, Ok("Advanced")),
        ("String", "€", 8192, None, Ok("Advanced")),
        ("SecureString", "é", 2048, None, Ok("Standard")),
        ("SecureString", "é", 2049, None, Ok("Advanced")),
        ("SecureString", "é", 8192, None, Ok("Advanced")),
        ("SecureString", "😀", 8000, None, invalid),
    ] {
        let (name, value) = (format!("{kind}{count}"), letter.repeat(count));
        let input = json!({"Name": name, "Value": value, "Type": kind, "Tier": tier});
        let output = bench.ssm("PutParameter", input).await;
        assert_eq!(
            output.map(|mut output| output["Tier"].take()),
            expected.map(Into::into),
            "{name}"
        );
        assert_eq!(
            bench.get(&name).await.ok(),
            expected.ok().map(|_| json!(value))
        );
    }
}

#[tokio::test]
async fn a_malformed_name_does_not_fail_its_batch() {
    let bench = Bench::new().await;
    bench.put("/a/b", json!({})).await.unwrap();
    let input = json!({"Names": ["/a/b", "/a//b", "/aws/a", "a b", "a/b", "a:"]});
    for (operation, member) in [
        ("GetParameters", "Parameters"),
        ("DeleteParameters", "DeletedParameters"),
    ] {
        let output = bench.ssm(operation, input.clone()).await.unwrap();
        assert_eq!(output[member].as_array().unwrap().len(), 1);
        assert_eq!(
            output["InvalidParameters"],
            json!(["/a//b", "/aws/a", "a b", "a/b", "a:"])
        );
    }
}

#[tokio::test]
async fn a_refused_write_uses_no_version() {
    let bench = Bench::new().await;
    bench
        .put("a", json!({"AllowedPattern": "[a-z]+"}))
        .await
        .unwrap();
    let (invalid, mismatch) = ("ValidationException", "ParameterPatternMismatchException");
    let bad_pattern = "InvalidAllowedPatternException";
    for (changes, error) in [
        (json!({"Overwrite": false}), "ParameterAlreadyExists"),
        (json!({"Value": ""}), invalid),
        (json!({"Value": "a".repeat(8193)}), invalid),
        (json!({"Value": "{{ssm:b}}"}), invalid),
        (json!({"Type": "String", "KeyId": "alias/k"}), invalid),
        (json!({"KeyId": "alias/absent"}), "InvalidKeyId"),
        (json!({"Value": "a\n"}), mismatch),
        (
            json!({"Value": "a".repeat(4096), "AllowedPattern": "(a+)+b"}),
            mismatch,
        ),
        (json!({"AllowedPattern": "v)|(b"}), bad_pattern),
        (json!({"AllowedPattern": "(a{999}){999}"}), bad_pattern),
        (
            json!({"AllowedPattern": "(((){99999}){99999}){99999}"}),
            bad_pattern,
        ),
    ] {
        assert_eq!(
            bench.put("a", changes.clone()).await,
            Err(error),
            "{changes}"
        );
    }
    assert_eq!(bench.put("a", json!({})).await, Ok(json!(2)));
}

#[tokio::test]
async fn concurrent_writes_each_get_a_version() {
    let bench = Bench::new().await;
    let put = async |value| {
        (
            value,
            bench.put("a", json!({"Value": value})).await.unwrap(),
        )
    };
    for (value, version) in <[_; 3]>::from(tokio::join!(put("x"), put("y"), put("z"))) {
        assert_eq!(bench.get(&format!("a:{version}")).await, Ok(json!(value)));
    }
}

#[tokio::test]
async fn a_comparison_names_exactly_the_values_that_would_be_lost() {
    let bench = Bench::new().await;
    let write = async || {
        bench.put("a", json!({})).await.unwrap();
        bench.saved("a")
    };
    let (base, left) = (write().await, write().await);
    bench
        .ssm("DeleteParameter", json!({"Name": "a"}))
        .await
        .unwrap();
    assert!(base.recover(&bench.core, Changes::default()).await.is_ok());
    let (right, longer) = (write().await, write().await);
    let arn = base.record.name.arn();
    let [base, left, right, longer] = [base, left, right, longer].map(|it| it.record.to_bytes());
    for (kept, discarded, is_lost) in [
        (&base, &left, true),
        (&left, &base, false),
        (&left, &right, true),
        (&longer, &left, true),
        (&longer, &right, false),
    ] {
        assert_eq!(
            compare(Some(kept), Some(discarded)).value,
            is_lost.then(|| format!("{arn}: a value"))
        );
    }
    assert_eq!(compare(None, Some(&base)).value, Some(arn));
    assert!(compare(Some(&base), None).revocation.is_some());
}

#[test]
fn the_stored_form_is_stable() {
    let version = |kind, tier| Version {
        number: 3,
        kind,
        tier,
        value: "v".to_owned(),
        description: "d".to_owned(),
        allowed_pattern: "p".to_owned(),
        written: strongroom_base::UnixMillis(7).into(),
        writer: "w".to_owned(),
    };
    let secure = Kind::Secure {
        key_id: "i".to_owned(),
        key_arn: "k".to_owned(),
    };
    let parameter = ParameterRecord {
        name: ParameterName::of_arn("arn:aws:ssm:us-east-1:111111111111:parameter/a").unwrap(),
        is_rooted: true,
        id: [0xee; 16],
        latest: version(secure, Tier::Advanced),
        labels: [("l".to_owned(), 2)].into(),
        tags: vec![TagRecord::from(("t", "u"))],
        keys: [("k".to_owned(), vec![3])].into(),
        marks: vec![9],
    };
    let history = HistoryRecord {
        versions: [Kind::String, Kind::StringList]
            .map(|kind| version(kind, Tier::Standard))
            .into(),
    };
    assert_eq!(
        hex::encode(&parameter.to_bytes()),
        "0188836c3131313131313131313131316975732d656173742d316161f550eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee\
         88038202826169616b01617661646170076177a1616c02818261746175a1616b81038109"
    );
    assert_eq!(
        hex::encode(&history.to_bytes()),
        "018182880382008000617661646170076177880382018000617661646170076177"
    );
}

use strongroom_base::hex;
use strongroom_core::storage::records::Record;

use super::super::{EventField, FieldSelectorRecord, PatternsRecord, ReadWrite};
use super::*;

fn trail() -> TrailRecord {
    TrailRecord {
        account: "123456789012".parse().unwrap(),
        home: "us-east-1".parse().unwrap(),
        name: "main".into(),
        created: Millis(1),
        bucket: "b".into(),
        prefix: Some("p".into()),
        is_multi_region: true,
        includes_global_events: true,
        validates_logs: false,
        selectors: vec![SelectorRecord {
            read_write: ReadWrite::WriteOnly,
            includes_management: true,
            excluded_sources: vec!["kms.amazonaws.com".into()],
            data_resources: None,
        }],
        tags: vec![TagRecord {
            key: "k".into(),
            value: "v".into(),
        }],
        is_logging: true,
        started: Some(Millis(3)),
        stopped: Some(Millis(2)),
        advanced_selectors: None,
        kms_key: None,
        recursive_logging: None,
    }
}

fn check_golden<R: Record + PartialEq + std::fmt::Debug>(record: &R, golden: &str) {
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    assert_eq!(R::from_bytes(&record.to_bytes()).as_ref(), Ok(record));
}

#[test]
fn bytes_do_not_change() {
    check_golden(
        &trail(),
        concat!(
            "018e",
            "6c313233343536373839303132",
            "6975732d656173742d31",
            "646d61696e",
            "01",
            "6162",
            "6170",
            "f5f5f4",
            "818303f581716b6d732e616d617a6f6e6177732e636f6d",
            "8182616b6176",
            "f50302",
        ),
    );
}

#[test]
fn data_selectors_and_keys_keep_their_encoding() {
    let patterns = |exact: &str| PatternsRecord {
        exact: vec![exact.into()],
        prefixes: vec!["p".into()],
        suffixes: Vec::new(),
    };
    let mut record = TrailRecord {
        advanced_selectors: Some(vec![AdvancedSelectorRecord {
            name: Some("n".into()),
            fields: vec![FieldSelectorRecord {
                field: EventField::ResourceArn,
                select: patterns("a"),
                deselect: patterns("b"),
            }],
        }]),
        kms_key: Some("k".into()),
        recursive_logging: Some(false),
        ..trail()
    };
    record.selectors[0].excluded_sources.clear();
    record.selectors[0].data_resources = Some(vec![vec!["d".into()]]);
    check_golden(
        &record,
        concat!(
            "01916c3132333435363738393031326975732d656173742d31646d61696e0161626170f5f5f4",
            "818403f58081816164",
            "8182616b6176f50302",
            "8182616e81830783816161816170808381616281617080",
            "616bf4",
        ),
    );
}

#[test]
fn selectors_select() {
    let check = |trail: &TrailRecord, source: &str, read_only: bool, expected: bool| {
        assert_eq!(trail.wants(source, read_only), expected, "{trail:?}");
    };
    let (kms, sts) = ("kms.amazonaws.com", "sts.amazonaws.com");
    let of = |selectors: &[(ReadWrite, bool, &[&str])]| TrailRecord {
        selectors: selectors
            .iter()
            .map(|(read_write, management, excluded)| SelectorRecord {
                read_write: *read_write,
                includes_management: *management,
                excluded_sources: excluded.iter().map(|one| (*one).to_owned()).collect(),
                data_resources: None,
            })
            .collect(),
        ..trail()
    };
    check(&of(&[]), kms, true, true);
    check(&of(&[(ReadWrite::All, true, &[])]), kms, true, true);
    check(&of(&[(ReadWrite::All, false, &[])]), kms, true, false);
    check(&of(&[(ReadWrite::All, true, &[kms])]), kms, false, false);
    check(&of(&[(ReadWrite::All, true, &[kms])]), sts, false, true);
    check(&of(&[(ReadWrite::ReadOnly, true, &[])]), kms, false, false);
    check(&of(&[(ReadWrite::WriteOnly, true, &[])]), kms, true, false);
    let either = of(&[
        (ReadWrite::WriteOnly, true, &[]),
        (ReadWrite::ReadOnly, true, &[kms]),
    ]);
    check(&either, kms, false, true);
    check(&either, kms, true, false);
    check(&either, sts, true, true);
}

#[test]
fn a_trail_covers_its_regions() {
    let region = |name: &str| name.parse().unwrap();
    let single = TrailRecord {
        is_multi_region: false,
        includes_global_events: false,
        ..trail()
    };
    for (trail, name, is_global, expected) in [
        (&trail(), "eu-west-1", false, true),
        (&trail(), "us-east-1", true, true),
        (&single, "eu-west-1", false, false),
        (&single, "us-east-1", false, true),
        (&single, "us-east-1", true, false),
    ] {
        let covers = trail.covers(&region(name), is_global);
        assert_eq!(covers, expected, "{trail:?} {name}");
    }
}

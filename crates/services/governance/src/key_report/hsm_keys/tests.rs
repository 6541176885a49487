use strongroom_aws::strongroom::{HsmUseGapList, QuorumSize, Switch, TextList};

use super::*;
use crate::key_report::csv::Csv;
use crate::key_report::html::Html;
use crate::key_report::model::{Format, KeyEntry};
use crate::key_report::overview;

const TODAY: i64 = 200;

fn day(number: i64) -> UnixMillis {
    UnixMillis(number * 24 * 60 * 60 * 1000)
}

fn scope() -> Scope {
    Scope {
        account: String::new(),
        region: String::new(),
        generated: String::new(),
        author: String::new(),
        unused_days: 90,
        rotation_days: 365,
        now: day(TODAY),
        restored: None,
    }
}

fn cluster() -> ResourceName {
    ResourceName {
        account: "111122223333".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: "cluster-abcdefghijk".into(),
    }
}

fn key(label: &str, class: &str, unused_since: Option<EventTime>) -> HsmKey {
    HsmKey {
        reference: "0x0000000000000007".into(),
        label: label.into(),
        class: class.into(),
        key_type: "ec".into(),
        owner: None,
        shared_with: TextList(Vec::new()),
        use_quorum: QuorumSize(0),
        management_quorum: QuorumSize(2),
        is_extractable: Switch(false),
        last_use: None,
        unused_since,
    }
}

#[test]
fn a_key_is_reported_as_unused_only_if_the_record_covers_the_whole_period() {
    // The days of the cluster's creation and since which its record is complete, and the findings.
    for (created, complete, class, expected) in [
        (0, Some(110), "private-key", Some(UNUSED_KEY.id)),
        (0, Some(110), "public-key", None),
        (0, Some(111), "private-key", Some(UNDETERMINED.id)),
        (0, None, "private-key", Some(UNDETERMINED.id)),
        (111, Some(111), "private-key", None),
    ] {
        let since = complete.map(day).map(EventTime);
        let coverage = HsmUseCoverage {
            recorded_since: since,
            complete_since: since,
            complete_until: since.map(|_| EventTime(day(TODAY))),
            gaps: HsmUseGapList(Vec::new()),
        };
        let mut findings = cluster_entry(&scope(), &cluster(), day(created), &coverage).findings;
        findings.extend(key_entry(&scope(), &cluster(), &key("a", class, since)).findings);
        let found = Vec::from_iter(findings.iter().map(|finding| finding.kind.id));
        assert_eq!(found, expected.as_slice(), "{created} {complete:?} {class}");
    }
}

#[test]
fn a_label_stays_text_in_html_and_csv() {
    let key = key("=1,<script>", "secret-key", None);
    let entry = key_entry(&scope(), &cluster(), &key);
    let (html, csv) = (Html.hsm_key(0, &entry), Csv.hsm_key(0, &entry));
    assert!(html.contains("=1,&lt;script&gt;"), "{html}");
    assert!(!html.contains("<script>"), "{html}");
    assert!(csv.contains(r#","'=1,<script>","#), "{csv}");
}

#[test]
fn a_quorum_for_use_or_for_management_calls_for_a_protected_cluster() {
    for (of_use, of_management, expected) in [(0, 0, false), (0, 2, true), (2, 0, true)] {
        let key = Key {
            handle: 1,
            label: "a".to_owned(),
            class: "secret-key",
            key_type: "aes".to_owned(),
            owner: "alice".to_owned(),
            sharers: Vec::new(),
            use_quorum: of_use,
            management_quorum: of_management,
            is_extractable: false,
            last_use: None,
        };
        assert_eq!(has_quorum(&key), expected, "{of_use} {of_management}");
    }
}

#[test]
fn the_summary_has_the_whole_command_that_protects_a_cluster() {
    let mut causes = Vec::new();
    overview::add(&mut causes, "a", &unprotected(&cluster(), str::to_owned));
    let command = "`strongroom key protect --cluster cluster-abcdefghijk --region us-east-1`";
    assert!(causes[0].text.contains(command), "{}", causes[0].text);
}

#[test]
fn html_and_csv_show_the_protection_of_keys_and_clusters() {
    let coverage = HsmUseCoverage {
        recorded_since: None,
        complete_since: None,
        complete_until: None,
        gaps: HsmUseGapList(Vec::new()),
    };
    for (protected, text) in [(Some(true), "yes"), (Some(false), "no"), (None, "unknown")] {
        let key = KeyEntry {
            protected,
            ..KeyEntry::default()
        };
        let entry = HsmClusterEntry {
            protected,
            ..cluster_entry(&scope(), &cluster(), day(TODAY), &coverage)
        };
        for html in [Html.key(0, &key), Html.hsm_cluster(0, &entry)] {
            let property = format!("<dt>protected</dt><dd>{text}</dd>");
            assert!(html.contains(&property), "{html}");
        }
        for csv in [Csv.key(0, &key), Csv.hsm_cluster(0, &entry)] {
            assert_eq!(csv.trim_end().rsplit(',').next(), Some(text), "{csv}");
        }
    }
}

//! A search finds the changes of access to a resource, and the commands of an operator.

use super::{KEY, changed};
use crate::cloudtrail::{Filter, OPERATOR, OPERATOR_LOGIN, events};
use crate::log::Summary;
use crate::record::{Identity, Record, Value};

const SECRET: &str = "arn:aws:secretsmanager:us-east-1:111122223333:secret:billing/db-AbCdEf";
const ELSEWHERE: &str = "arn:aws:secretsmanager:us-east-1:444455556666:secret:billing/db-AbCdEf";
const PARAMETER: &str = "arn:aws:ssm:us-east-1:111122223333:parameter/billing/db";

/// Returns whether `filter` selects `record`, and checks that no summary would hide it.
fn finds(filter: &Filter, record: &Record) -> bool {
    let mut summary = Summary::default();
    summary.add(&record.encode().unwrap());
    let is_found = events(record).iter().any(|event| filter.matches(event));
    assert!(!is_found || filter.may_match(&summary), "{filter:?}");
    is_found
}

#[test]
fn a_change_of_access_is_found_by_its_resources_and_by_those_in_its_folders() {
    let (_, id) = KEY.rsplit_once('/').unwrap();
    let cases: [(&str, &str, &[&str], &[&str]); 8] = [
        (
            "secret",
            "billing/db",
            &["billing/db", SECRET],
            &["db", "Billing/db", PARAMETER, ELSEWHERE],
        ),
        ("secret", SECRET, &["billing/db", SECRET], &["billing"]),
        (
            "secret",
            "billing/*",
            &["billing/db", "billing/a/b", "secret:billing/db", SECRET],
            &[
                "billing",
                "billing2/db",
                "old/billing/db",
                "/billing/db",
                PARAMETER,
                ELSEWHERE,
            ],
        ),
        (
            "parameter",
            "/billing/db",
            &["/billing/db", "billing/db", PARAMETER],
            &[SECRET],
        ),
        (
            "parameter",
            "/billing/*",
            &["/billing/db", "billing/db", PARAMETER],
            &["/bill/db", SECRET],
        ),
        ("key", "orders", &["orders", "alias/orders"], &["Orders"]),
        (
            "key",
            "alias/orders",
            &["orders", "alias/orders"],
            &["alias/alias/orders"],
        ),
        ("key", id, &[id, KEY], &["orders"]),
    ];
    for (kind, name, found, others) in cases {
        let asset = Value::texts([("type", kind), ("name", name)]);
        let narrowing = Value::Object(vec![("from".into(), asset.clone())]);
        for (operation, member, value) in [
            ("AllowAccess", "resources", Value::List(vec![asset])),
            ("RevokeAccess", "narrowing", narrowing),
        ] {
            let record = changed(|record| {
                (record.service, record.operation) = ("strongroom".into(), operation.into());
                record.resources.clear();
                record.parameters = Some(Value::Object(vec![(member.into(), value)]));
            });
            for wanted in found.iter().chain(others) {
                let filter = Filter {
                    resource: Some((*wanted).to_owned()),
                    ..Filter::default()
                };
                assert_eq!(
                    finds(&filter, &record),
                    found.contains(wanted),
                    "{name}: {wanted}"
                );
            }
        }
    }
}

#[test]
fn an_operator_is_found_by_both_names_and_is_not_the_root_of_an_account() {
    let record = changed(|record| {
        record.identity = Identity::internal();
        let names = [(OPERATOR, "unix:root"), (OPERATOR_LOGIN, "unix:ann")];
        record.additional = Some(Value::texts(names));
    });
    for (name, is_found) in [
        ("unix:root", true),
        ("unix:ann", true),
        ("root", false),
        ("ann", false),
    ] {
        let filter = Filter {
            principal: Some(name.to_owned()),
            ..Filter::default()
        };
        assert_eq!(finds(&filter, &record), is_found, "{name}");
    }
}

//! The report as one table. The first column gives the type of each row.

use strongroom_base::csv;

use super::findings::Finding;
use super::model::{
    CredentialEntry, Format, HsmClusterEntry, HsmKeyEntry, KeyEntry, NOTES, ResourceEntry, Scope,
    Section, SlotEntry, Summary, UNKNOWN, joined,
};
use crate::access::subjects::Access;

const COLUMNS: [&str; 37] = [
    "row",
    "resource",
    "name",
    "type",
    "severity",
    "detail",
    "principal",
    "use",
    "administer",
    "depends_on",
    "assumable_by",
    "state",
    "spec",
    "usage",
    "origin",
    "manager",
    "created",
    "rotation",
    "material_date",
    "last_used",
    "aliases",
    "tags",
    "description",
    "reference",
    "class",
    "owner",
    "shared_with",
    "use_quorum",
    "management_quorum",
    "extractable",
    "last_used_by",
    "last_used_for",
    "unused_since",
    "recorded_since",
    "complete_since",
    "complete_until",
    "protected",
];
const COMPLETENESS: &str = "This file is incomplete unless its last row is a summary.";

pub(super) struct Csv;

/// The resource and the name that a row is about.
#[derive(Clone, Copy)]
struct About<'a>(&'a str, &'a str);

impl Format for Csv {
    fn begin(&self, scope: &Scope) -> String {
        let mut rows = csv::row(COLUMNS);
        for (name, value) in scope.properties() {
            rows += &About("", name).row("report", &[("detail", &value)]);
        }
        for note in [COMPLETENESS].iter().chain(&NOTES) {
            rows += &About("", "").row("note", &[("detail", note)]);
        }
        rows
    }

    fn key(&self, _: usize, key: &KeyEntry) -> String {
        let about = About(&key.arn, key.name());
        let mut rows = about.properties("key", &key.properties());
        for access in key.access.iter().flatten() {
            rows += &about.access("access", access, access.permissions(key));
        }
        for group in key.dependents.iter().flatten() {
            rows += &about.row(
                "dependents",
                &[("type", group.kind), ("detail", &group.describe())],
            );
        }
        rows + &about.findings(&key.findings)
    }

    fn resource(&self, section: Section, _: usize, resource: &ResourceEntry) -> String {
        let about = About(&resource.arn, &resource.name);
        let keys = resource.keys.as_ref().map_or(UNKNOWN.to_owned(), joined);
        let mut rows = match section {
            Section::Secrets => about.row("secret", &[("detail", &keys)]),
            Section::Parameters => about.row("parameter", &[("detail", &keys)]),
            Section::KmipSpaces => about.row("kmip-space", &[("detail", &keys)]),
            _ => String::new(),
        };
        for reader in resource.access.iter().flatten() {
            rows += &about.access("reader", reader, [reader.reads(), String::new()]);
        }
        rows + &about.findings(&resource.findings)
    }

    fn hsm_cluster(&self, _: usize, cluster: &HsmClusterEntry) -> String {
        let about = About(&cluster.arn, &cluster.id);
        let mut rows = about.properties("hsm-cluster", &cluster.properties());
        for gap in &cluster.gaps {
            rows += &about.row("hsm-gap", &[("detail", &gap.to_string())]);
        }
        rows + &about.findings(&cluster.findings)
    }

    fn hsm_key(&self, _: usize, key: &HsmKeyEntry) -> String {
        let about = About(&key.cluster, key.name());
        about.properties("hsm-key", &key.properties()) + &about.findings(&key.findings)
    }

    fn credential(&self, _: usize, credential: &CredentialEntry) -> String {
        let name = credential.name();
        let about = About(&credential.principal, &name);
        let cells = [
            ("type", credential.kind),
            ("principal", &credential.principal),
            ("state", credential.state),
            ("created", &credential.created),
            (
                "last_used",
                credential.last_used.as_deref().unwrap_or(UNKNOWN),
            ),
        ];
        about.row("credential", &cells) + &about.findings(&credential.findings)
    }

    fn slots(&self, slots: &[SlotEntry]) -> String {
        let mut rows = String::new();
        for slot in slots {
            let name = format!("slot {}", slot.name);
            let about = About(&name, &name);
            let cells = [("type", slot.kind), ("detail", &slot.describe())];
            rows += &about.row("unseal-slot", &cells);
            for custodian in &slot.custodians {
                let detail = custodian.describe();
                let cells = [
                    ("principal", custodian.recipient.as_str()),
                    ("detail", &detail),
                ];
                rows += &about.row("custodian", &cells);
            }
            rows += &about.findings(&slot.findings);
        }
        rows
    }

    fn end(&self, scope: &Scope, summary: &Summary, gaps: &[Finding]) -> String {
        let about = About(&scope.account, "");
        about.findings(gaps) + &about.row("summary", &[("detail", &summary.to_string())])
    }
}

impl About<'_> {
    fn row(self, kind: &str, cells: &[(&str, &str)]) -> String {
        let common = [("row", kind), ("resource", self.0), ("name", self.1)];
        csv::row(COLUMNS.map(|column| {
            let cell = common.iter().chain(cells).find(|(name, _)| *name == column);
            cell.map_or("", |(_, value)| *value)
        }))
    }

    fn properties(self, kind: &str, properties: &[(&str, String)]) -> String {
        let cells = properties
            .iter()
            .map(|(column, value)| (*column, value.as_str()));
        self.row(kind, &Vec::from_iter(cells))
    }

    fn access(self, kind: &str, access: &Access, [uses, administer]: [String; 2]) -> String {
        self.row(
            kind,
            &[
                ("type", access.kind),
                ("principal", &access.principal),
                ("use", &uses),
                ("administer", &administer),
                ("depends_on", &joined(&access.depends_on)),
                ("assumable_by", &access.assumable_by.join(" ")),
            ],
        )
    }

    fn findings(self, findings: &[Finding]) -> String {
        let row = |Finding { kind, detail }: &Finding| {
            self.row(
                "finding",
                &[
                    ("type", kind.id),
                    ("severity", kind.severity),
                    ("detail", detail),
                ],
            )
        };
        findings.iter().map(row).collect()
    }
}

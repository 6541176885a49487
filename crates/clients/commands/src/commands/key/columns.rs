//! The columns of `strongroom key list`, as a table and as CSV.

use serde_json::Value;
use strongroom_base::csv;

use super::{shown, text};
use crate::table::table;

/// The members in a CSV file, which are also its header.
pub(super) const CSV_COLUMNS: [&str; 18] = [
    "KeyId",
    "Arn",
    "Aliases",
    "Description",
    "Tags",
    "KeyState",
    "KeySpec",
    "KeyUsage",
    "Origin",
    "KeyManager",
    "CreationDate",
    "DeletionDate",
    "RotationEnabled",
    "RotationPeriodInDays",
    "NextRotationDate",
    "MaterialDate",
    "LastUsedDate",
    "Denied",
];

pub(super) fn csv_row(key: &Value) -> String {
    csv::row(CSV_COLUMNS.map(|member| cell(key, member)))
}

/// The rows of a table, whose column widths are known only at its end.
pub(super) enum Table {
    Narrow(Vec<[String; 5]>),
    Wide(Vec<[String; 10]>),
}

impl Table {
    pub(super) fn add(&mut self, key: &Value) {
        let short = |member: &str| {
            let cell = cell(key, member);
            match cell.split_once('T') {
                Some((day, _)) if member.ends_with("Date") => day.to_owned(),
                _ => cell,
            }
        };
        match self {
            Self::Narrow(rows) => {
                rows.push(["KeyId", "Aliases", "KeyState", "KeySpec", "Description"].map(short))
            }
            Self::Wide(rows) => rows.push(
                [
                    "KeyId",
                    "Aliases",
                    "KeyState",
                    "KeySpec",
                    "Origin",
                    "NextRotationDate",
                    "MaterialDate",
                    "LastUsedDate",
                    "Tags",
                    "Description",
                ]
                .map(short),
            ),
        }
    }

    pub(super) fn render(&self) -> String {
        match self {
            Self::Narrow(rows) => {
                table(["KEY ID", "ALIASES", "STATE", "SPEC", "DESCRIPTION"], rows)
            }
            Self::Wide(rows) => table(
                [
                    "KEY ID",
                    "ALIASES",
                    "STATE",
                    "SPEC",
                    "ORIGIN",
                    "NEXT ROTATION",
                    "MATERIAL",
                    "LAST USED",
                    "TAGS",
                    "DESCRIPTION",
                ],
                rows,
            ),
        }
    }
}

fn cell(key: &Value, member: &str) -> String {
    match (member, key.get(member)) {
        ("Tags", Some(Value::Array(tags))) => {
            let pairs = tags
                .iter()
                .map(|tag| format!("{}={}", text(tag, "TagKey"), text(tag, "TagValue")));
            pairs.collect::<Vec<_>>().join(", ")
        }
        ("RotationPeriodInDays", Some(days)) => days.to_string(),
        (_, Some(value)) => shown(value),
        (_, None) if key.get("Damaged").is_some() => "(damaged)".to_owned(),
        (_, None) if is_denied(key, member) => "(denied)".to_owned(),
        ("LastUsedDate", None) => "never".to_owned(),
        (_, None) => String::new(),
    }
}

fn is_denied(key: &Value, member: &str) -> bool {
    let needed: &[&str] = match member {
        "Aliases" => &["kms:ListAliases"],
        "Tags" => &["kms:ListResourceTags"],
        "RotationEnabled" | "RotationPeriodInDays" | "NextRotationDate" => {
            &["kms:GetKeyRotationStatus"]
        }
        "MaterialDate" => &["kms:DescribeKey", "kms:ListKeyRotations"],
        "LastUsedDate" => &["kms:GetKeyLastUsage"],
        _ => &["kms:DescribeKey"],
    };
    let denied = key
        .get("Denied")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    denied
        .filter_map(Value::as_str)
        .any(|action| needed.contains(&action))
}

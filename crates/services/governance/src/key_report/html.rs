//! The report as one printable page without scripts or external resources.
//!
//! The summary is known last. The style sheet moves it to the top, where it replaces a warning
//! that the file is incomplete.

use std::collections::BTreeMap;

use strongroom_aws::xml::escape;

use super::findings::{Finding, KINDS};
use super::model::{
    CredentialEntry, Format, HsmClusterEntry, HsmKeyEntry, KeyEntry, NOTES, ResourceEntry, Scope,
    Section, SlotEntry, Summary, UNKNOWN, joined, short_name, some_names,
};
use crate::access::subjects::Access;

const STYLE: &str = include_str!("report.css");

pub(super) struct Html;

/// The same page with only the summary and the notes.
pub(super) struct Executive;

impl Format for Html {
    fn begin(&self, scope: &Scope) -> String {
        let title = escape(&format!(
            "Key report: {} in {}",
            scope.account, scope.region
        ));
        let properties = properties(&scope.properties());

        format!(
            r#"<!doctype html>
<html lang="en"><head><meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title}</title><style>{STYLE}</style></head><body><main>
<header><h1>Key report</h1>{properties}
<p id="incomplete">This report is incomplete. It is still loading, or its export was interrupted.</p></header>
"#
        )
    }

    fn key(&self, _: usize, key: &KeyEntry) -> String {
        let access = access_table(
            &key.arn,
            key.access.as_deref(),
            ["Use", "Administer"],
            |row| row.permissions(key),
        );
        let mut listed = key.properties().to_vec();
        listed.retain(|(name, value)| *name != "aliases" || value != key.name());
        listed.extend(
            key.dependents
                .iter()
                .flatten()
                .map(|group| (group.title, group.describe())),
        );
        article(
            key.name(),
            &key.arn,
            &[findings(&key.findings), properties(&listed), access].concat(),
        )
    }

    fn resource(&self, section: Section, _: usize, resource: &ResourceEntry) -> String {
        let mut content = findings(&resource.findings);
        if section != Section::OpenRoles {
            content += &properties(&[(
                "keys",
                resource.keys.as_ref().map_or(UNKNOWN.to_owned(), joined),
            )]);
            content += &access_table(&resource.arn, resource.access.as_deref(), ["Read"], |row| {
                [row.reads()]
            });
        }
        article(&resource.name, &resource.arn, &content)
    }

    fn hsm_cluster(&self, _: usize, cluster: &HsmClusterEntry) -> String {
        let mut content = findings(&cluster.findings) + &properties(&cluster.properties());
        content.extend(
            cluster
                .gaps
                .iter()
                .map(|gap| element("p", &gap.to_string())),
        );
        article(&cluster.id, &cluster.arn, &content)
    }

    fn hsm_key(&self, _: usize, key: &HsmKeyEntry) -> String {
        let content = findings(&key.findings) + &properties(&key.properties());
        article(key.name(), &key.cluster, &content)
    }

    fn section(&self, section: Section) -> &'static str {
        match section {
            Section::Keys => "<section><h2>Keys</h2>\n",
            Section::Credentials => {
                "</section><section><h2>Credentials</h2><table><thead><tr><th>Credential</th><th>State</th>\
                 <th>Created</th><th>Last used</th><th>Findings</th></tr></thead><tbody>\n"
            }
            Section::Secrets => "</tbody></table></section><section><h2>Secrets</h2>\n",
            Section::Parameters => "</section><section><h2>Parameters</h2>\n",
            Section::KmipSpaces => "</section><section><h2>KMIP spaces</h2>\n",
            Section::HsmClusters => "</section><section><h2>HSM clusters</h2>\n",
            Section::HsmKeys => "</section><section><h2>HSM keys</h2>\n",
            Section::OpenRoles => "</section><section><h2>Roles that admit strangers</h2>\n",
        }
    }

    fn credential(&self, _: usize, credential: &CredentialEntry) -> String {
        let last_used = credential.last_used.as_deref().unwrap_or(UNKNOWN);
        let name = credential.name();
        let cells = [
            name.as_str(),
            credential.state,
            &credential.created,
            last_used,
        ]
        .map(|text| element("td", text))
        .concat();
        format!(
            "<tr>{cells}<td>{}</td></tr>\n",
            findings(&credential.findings)
        )
    }

    fn slots(&self, slots: &[SlotEntry]) -> String {
        let mut section = String::from("</section><section><h2>Unseal slots</h2>\n");
        for slot in slots {
            let mut content = findings(&slot.findings);
            for custodian in &slot.custodians {
                let text = format!("{}: {}", custodian.recipient, custodian.describe());
                content += &element("p", &text);
            }
            section += &article(&slot.name, &slot.describe(), &content);
        }
        section
    }

    fn end(&self, _: &Scope, summary: &Summary, gaps: &[Finding]) -> String {
        let (mut rows, mut absent) = (String::new(), Vec::new());
        for kind in KINDS {
            let (title, severity, count) = (kind.title, kind.severity, summary.count(kind.id));
            if count == 0 {
                absent.push(title);
                continue;
            }
            rows += &format!(
                r#"<tr><td><b class="{severity}">{title}</b></td><td>{severity}</td><td>{count}</td><td>"#
            );
            for cause in summary.causes.iter().filter(|cause| cause.kind == kind.id) {
                rows.extend([
                    element("p", &some_names(&cause.names, cause.count)),
                    element("small", &cause.text),
                ]);
            }
            rows += "</td></tr>";
        }
        let absent = properties(&[("No finding of these kinds", absent.join("; "))]);
        let (notes, gaps) = (
            NOTES.map(|note| element("li", note)).concat(),
            findings(gaps),
        );
        format!(
            r#"</section><section><h2>How to read this report</h2>{gaps}<ul>{notes}</ul></section>
<section id="summary"><h2>Summary</h2><p>{summary}.</p>
<table><thead><tr><th>Finding</th><th>Severity</th><th>Count</th><th>Resources and cause</th></tr></thead><tbody>{rows}</tbody></table>{absent}</section>
<footer>End of report.</footer></main></body></html>
"#
        )
    }
}

impl Format for Executive {
    fn begin(&self, scope: &Scope) -> String {
        // `end` closes this section.
        Html.begin(scope)
            + r#"<section id="executive"><p>This form omits the list of resources and of who can use them. The full report has it.</p>"#
    }

    fn end(&self, scope: &Scope, summary: &Summary, gaps: &[Finding]) -> String {
        Html.end(scope, summary, gaps)
    }
}

fn element(name: &str, text: &str) -> String {
    format!("<{name}>{}</{name}>", escape(text))
}

fn properties(properties: &[(&str, String)]) -> String {
    let mut list = String::from("<dl>");
    for (name, value) in properties.iter().filter(|(_, value)| !value.is_empty()) {
        list.extend([
            "<div>",
            &element("dt", &name.replace('_', " ")),
            &element("dd", value),
            "</div>",
        ]);
    }
    list + "</dl>"
}

fn findings(findings: &[Finding]) -> String {
    let paragraph = |Finding { kind, detail }: &Finding| {
        format!(
            r#"<p class="finding"><b class="{}">{}.</b> {}</p>"#,
            kind.severity,
            kind.title,
            escape(detail)
        )
    };
    findings.iter().map(paragraph).collect()
}

fn article(name: &str, arn: &str, content: &str) -> String {
    format!(
        "<article><hgroup>{}{}</hgroup>{content}</article>\n",
        element("h3", name),
        element("small", arn)
    )
}

/// Renders a principal. Those of the account of `resource` need no full ARN.
fn principal(resource: &str, access: &Access) -> String {
    let (name, kind) = (&access.principal, access.kind);
    let show = |name: &str| {
        let is_own = name.split(':').nth(4) == resource.split(':').nth(4) && !name.ends_with(":*");
        if is_own { short_name(name) } else { name }.to_owned()
    };
    let remark = match access.assumable_by.as_slice() {
        [] if name.ends_with('*') => format!(" ({kind})"),
        [] => String::new(),
        names => format!(
            " (assumable by {})",
            Vec::from_iter(names.iter().map(|name| show(name))).join(", ")
        ),
    };
    show(name) + &remark
}

/// Principals with the same cells share a row.
fn access_table<const N: usize>(
    arn: &str,
    rows: Option<&[Access]>,
    columns: [&str; N],
    cells: impl Fn(&Access) -> [String; N],
) -> String {
    let Some(rows) = rows else {
        return element("p", "Who has access is unknown.");
    };
    if rows.is_empty() {
        return element("p", "No principal with access was found.");
    }
    let mut groups: BTreeMap<Vec<String>, Vec<String>> = BTreeMap::new();
    for row in rows {
        let cells = cells(row).into_iter().chain([joined(&row.depends_on)]);
        groups
            .entry(cells.collect())
            .or_default()
            .push(principal(arn, row));
    }
    let head: String = ["Principals"]
        .iter()
        .chain(&columns)
        .chain(&["Depends on"])
        .map(|name| element("th", name))
        .collect();
    let mut body = String::new();
    for (cells, principals) in groups.iter().rev() {
        let cells: String = cells.iter().map(|text| element("td", text)).collect();
        body += &format!("<tr>{}{cells}</tr>", element("td", &principals.join("; ")));
    }
    format!("<table><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table>")
}

//! The report as one printable page without scripts or external resources.
//!
//! The summary is known last. The style sheet moves it to the top, where it replaces a warning
//! that the file is incomplete.

use strongroom_aws::xml::escape;

use super::findings::{Finding, KINDS};
use super::model::{Access, CredentialEntry, Format, KeyEntry, NOTES, Scope, Summary, UNKNOWN};

const STYLE: &str = include_str!("report.css");

pub(super) struct Html;

impl Format for Html {
    fn begin(&self, scope: &Scope) -> String {
        let title = escape(&format!(
            "Key report: {} in {}",
            scope.account, scope.region
        ));
        let properties = properties(&scope.properties());
        let notes = NOTES.map(|note| element("li", note)).concat();
        format!(
            r#"<!doctype html>
<html lang="en"><head><meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title}</title><style>{STYLE}</style></head><body><main>
<header><h1>Key report</h1>{properties}
<p id="incomplete">This report is incomplete. It is still loading, or its export was interrupted.</p></header>
<section><h2>How to read this report</h2><ul>{notes}</ul></section>
<section><h2>Keys</h2>
"#
        )
    }

    fn key(&self, _: usize, key: &KeyEntry) -> String {
        let access = match key.access.as_deref() {
            None => element("p", "Who can use or administer this key is unknown."),
            Some([]) => element(
                "p",
                "No principal was found that can use or administer this key.",
            ),
            Some(list) => {
                let head = ["Principal", "Use", "Administer", "Depends on"]
                    .map(|name| element("th", name))
                    .concat();
                let rows: String = list.iter().map(|access| access_row(key, access)).collect();
                format!("<table><thead><tr>{head}</tr></thead><tbody>{rows}</tbody></table>")
            }
        };
        let (name, arn) = (element("h3", key.name()), element("small", &key.arn));
        let (properties, findings) = (properties(&key.properties()), findings(&key.findings));
        format!("<article>{name}{arn}{findings}{properties}{access}</article>\n")
    }

    fn begin_credentials(&self) -> &'static str {
        "</section><section><h2>Credentials</h2><table><thead><tr><th>Credential</th><th>State</th>\
         <th>Created</th><th>Last used</th><th>Findings</th></tr></thead><tbody>\n"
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

    fn end(&self, _: &Scope, summary: &Summary, gaps: &[Finding]) -> String {
        let rows = KINDS.map(|kind| {
            let (title, severity, count) = (kind.title, kind.severity, summary.count(kind.id));
            let class = if count > 0 { severity } else { "none" };
            format!(
                r#"<tr class="{class}"><td>{title}</td><td>{severity}</td><td>{count}</td></tr>"#
            )
        });
        let (rows, gaps) = (rows.concat(), findings(gaps));
        format!(
            r#"</tbody></table></section>
<section id="summary"><h2>Summary</h2><p>{summary}.</p>{gaps}
<table><thead><tr><th>Finding</th><th>Severity</th><th>Count</th></tr></thead><tbody>{rows}</tbody></table></section>
<footer>End of report.</footer></main></body></html>
"#
        )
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

fn access_row(key: &KeyEntry, access: &Access) -> String {
    let principal = escape(&access.principal);
    let remark = match access.assumable_by.as_slice() {
        [] if access.principal.ends_with('*') => element("small", access.kind),
        [] => String::new(),
        names => element("small", &format!("Assumable by {}", names.join(", "))),
    };
    let [uses, administer] = access.permissions(key);
    let cells = [uses, administer, access.conditions()]
        .map(|text| element("td", &text))
        .concat();
    format!("<tr><td>{principal}{remark}</td>{cells}</tr>")
}

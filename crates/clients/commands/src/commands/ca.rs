//! `strongroom ca`: certificate authorities, through the APIs that the AWS CLI also calls.

mod acme;
mod acme_move;
mod certificates;
mod create;

use std::io::Write;

use serde_json::{Value, json};
use strongroom_aws::acm_pca;
use strongroom_http_client::Service;

use crate::BoxError;
use crate::api_client::{Api, ApiClient, Asked};
use crate::input::identifier;
use crate::output::{self, Standard};
use crate::table::table;

const DAY_SECONDS: i64 = 24 * 60 * 60;
const PRIVATE_CA: Service = Service {
    signing_name: "acm-pca",
    target_prefix: Some(acm_pca::TARGET_PREFIX),
};

#[derive(clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Create a root or subordinate CA with its key and certificate, and print its ARN
    Create(create::Arguments),
    /// Let ACME clients obtain certificates from a CA, and print their URL and credentials
    Acme(acme::Arguments),
    /// Move the ACME endpoints of a CA to another CA
    AcmeMove(acme_move::Arguments),
    /// List the CAs of a Region, with their status and expiry
    List {
        #[command(flatten)]
        api: Api,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Search the certificates that CAs have issued, in the order of their expiry
    Certificates(certificates::Search),
    /// Revoke a certificate; this cannot be undone
    Revoke(certificates::Revocation),
    /// Print the root certificate that clients of a CA must trust
    Root {
        /// The ARN of the CA
        #[arg(value_parser = identifier)]
        authority: String,
        #[command(flatten)]
        api: Api,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    match &arguments.action {
        Action::Create(arguments) => create::run(arguments),
        Action::Acme(arguments) => acme::run(arguments),
        Action::AcmeMove(arguments) => acme_move::run(arguments),
        Action::List { api, json } => {
            let mut api_client = open(api, None)?;
            let authorities = list(
                &mut api_client,
                "ListCertificateAuthorities",
                "CertificateAuthorities",
                json!({}),
            )?;
            match json {
                true => writeln!(Standard, "{:#}", Value::from(authorities))?,
                false => output::print(&rows(&authorities))?,
            }
            Ok(())
        }
        Action::Certificates(arguments) => certificates::search(arguments),
        Action::Revoke(arguments) => certificates::revoke(arguments),
        Action::Root {
            authority,
            api,
            json,
        } => {
            let root = root_certificate(&mut open(api, Some(authority.as_str()))?, authority)?;
            match json {
                true => Ok(crate::json::print(&json!({ "Certificate": root }))?),
                false => Ok(output::print(&root)?),
            }
        }
    }
}

/// Connects to Private CA, in the Region of `authority` if there is one.
fn open(api: &Api, authority: Option<&str>) -> Result<ApiClient, BoxError> {
    let mut api_client = api.open_for(authority.unwrap_or_default())?;
    api_client.switch_to(PRIVATE_CA)?;
    Ok(api_client)
}

fn call(api_client: &mut ApiClient, operation: &str, input: &Value) -> Result<Value, BoxError> {
    api_client.call(&Asked::of(operation), input)
}

/// Returns the items under `member` of all pages.
fn list(
    api_client: &mut ApiClient,
    operation: &str,
    member: &str,
    input: Value,
) -> Result<Vec<Value>, BoxError> {
    api_client.list_pages(&Asked::of(operation), member, input, ["NextToken"; 2])
}

/// Returns the string at a JSON pointer of a response.
fn text(response: &Value, pointer: &str) -> Result<String, BoxError> {
    let text = response.pointer(pointer).and_then(Value::as_str);
    Ok(text
        .ok_or_else(|| format!("the response has no {pointer}"))?
        .to_owned())
}

fn root_certificate(api_client: &mut ApiClient, authority: &str) -> Result<String, BoxError> {
    let input = json!({ "CertificateAuthorityArn": authority });
    let path = call(api_client, "GetCertificateAuthorityCertificate", &input)?;
    let pem = text(&path, "/CertificateChain").or_else(|_| text(&path, "/Certificate"))?;
    let last = pem.rfind("-----BEGIN").and_then(|start| pem.get(start..));
    Ok(last.ok_or("the response has no certificate")?.to_owned())
}

fn rows(authorities: &[Value]) -> String {
    let row = |authority: &Value| {
        let field = |pointer| text(authority, pointer).unwrap_or_default();
        let end = authority.get("NotAfter").and_then(Value::as_i64);
        let end = end.and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
        [
            field("/CertificateAuthorityConfiguration/Subject/CommonName"),
            field("/Type"),
            field("/Status"),
            end.map(|end| end.strftime("%F").to_string())
                .unwrap_or_default(),
            field("/Arn"),
        ]
    };
    let mut rows: Vec<_> = authorities.iter().map(row).collect();
    rows.sort();
    table(["NAME", "TYPE", "STATUS", "EXPIRES", "ARN"], &rows)
}

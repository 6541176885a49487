//! `strongroom ca certificates` and `strongroom ca revoke`: the inventory of issued certificates.

use std::io::Write;
use std::num::NonZeroUsize;

use serde_json::{Value, json};
use strongroom_aws::acm_pca::RevocationReason;
use strongroom_aws::strongroom;
use strongroom_base::Env;
use strongroom_http_client::Service;

use super::{DAY_SECONDS, PRIVATE_CA, call, list, open, text};
use crate::BoxError;
use crate::api_client::{Api, ApiClient, Asked};
use crate::input::{constant, identifier};
use crate::output::{self, Standard};
use crate::table::{printable, table};

const STRONGROOM: Service = Service {
    signing_name: "strongroom",
    target_prefix: Some(strongroom::TARGET_PREFIX),
};
/// The largest page of ListIssuedCertificates.
const PAGE_SIZE: usize = 100;
/// The number of a certificate's names that the table shows.
const NAMES_SHOWN: usize = 2;
/// Separates the ARN of a CA from the serial number in the ARN of a certificate.
const ARN_SEPARATOR: &str = "/certificate/";

#[derive(clap::Args)]
pub(super) struct Search {
    /// The ARN of a CA; defaults to all CAs of the Region
    #[arg(value_parser = identifier)]
    authority: Option<String>,
    /// Only those with this text in the subject or an alternative name
    #[arg(long, value_name = "TEXT", value_parser = identifier)]
    name: Option<String>,
    /// Only the one with this serial number
    #[arg(long, value_name = "HEX", value_parser = serial_number)]
    serial: Option<String>,
    /// Only those in this state; issued means neither expired nor revoked
    #[arg(long, value_parser = ["issued", "expired", "revoked"])]
    state: Option<String>,
    /// Only those that expire between now and this many days from now
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u32).range(1..))]
    expires_within: Option<u32>,
    /// List at most this many
    #[arg(long, value_name = "COUNT")]
    limit: Option<NonZeroUsize>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    api: Api,
}

#[derive(clap::Args)]
pub(super) struct Revocation {
    /// The serial number in hexadecimal, or the ARN of the certificate
    #[arg(value_parser = serial_number)]
    certificate: String,
    /// The reason that the CRL states; a compromise also revokes all other certificates with the key
    #[arg(long, value_enum, default_value = "unspecified")]
    reason: Reason,
    #[command(flatten)]
    api: Api,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Reason {
    Unspecified,
    KeyCompromise,
    CertificateAuthorityCompromise,
    AffiliationChanged,
    Superseded,
    CessationOfOperation,
    PrivilegeWithdrawn,
}

impl From<Reason> for RevocationReason {
    fn from(reason: Reason) -> Self {
        match reason {
            Reason::Unspecified => Self::Unspecified,
            Reason::KeyCompromise => Self::KeyCompromise,
            Reason::CertificateAuthorityCompromise => Self::CertificateAuthorityCompromise,
            Reason::AffiliationChanged => Self::AffiliationChanged,
            Reason::Superseded => Self::Superseded,
            Reason::CessationOfOperation => Self::CessationOfOperation,
            Reason::PrivilegeWithdrawn => Self::PrivilegeWithdrawn,
        }
    }
}

pub(super) fn search(arguments: &Search) -> Result<(), BoxError> {
    let mut api_client = open(&arguments.api, arguments.authority.as_deref())?;
    let authorities = match &arguments.authority {
        Some(arn) => vec![arn.clone()],
        None => all_authorities(&mut api_client)?,
    };
    let (now, days) = (
        Env::system().clock.now().seconds(),
        arguments.expires_within,
    );
    let filters = json!({
        "Name": arguments.name,
        "Serial": arguments.serial,
        "State": arguments.state.as_deref().map(constant),
        "ExpiresAfter": days.map(|_| now),
        "ExpiresBefore": days.map(|days| now + i64::from(days) * DAY_SECONDS + 1),
    });
    let limit = arguments.limit.map_or(usize::MAX, usize::from);
    let found = find(&mut api_client, &authorities, &filters, limit)?;
    match arguments.json {
        true => writeln!(Standard, "{:#}", Value::from(found))?,
        false => {
            let rows: Vec<_> = found.iter().map(row).collect();
            let titles = ["SERIAL", "STATE", "EXPIRES", "CA", "NAMES"];
            output::print(&table(titles, &rows))?;
        }
    }
    Ok(())
}

pub(super) fn revoke(arguments: &Revocation) -> Result<(), BoxError> {
    let given = arguments.certificate.as_str();
    let mut api_client = open(&arguments.api, Some(given))?;
    let arn = match given.starts_with("arn:") {
        true => given.to_owned(),
        false => arn_of_serial(&mut api_client, given)?,
    };
    let (authority, serial) = arn.split_once(ARN_SEPARATOR).ok_or(
        "expected a serial number or a CertificateArn that `strongroom ca certificates` lists",
    )?;
    let (prefix, others) = match arguments.reason {
        Reason::KeyCompromise | Reason::CertificateAuthorityCompromise => (
            "same-key:",
            " and every other certificate with its key that a CA of this account has a record of",
        ),
        _ => ("", ""),
    };
    let input = json!({
        "CertificateAuthorityArn": authority,
        "CertificateSerial": format!("{prefix}{serial}"),
        "RevocationReason": RevocationReason::from(arguments.reason).as_str(),
    });
    call(&mut api_client, "RevokeCertificate", &input)?;
    output::note(&format!("strongroom: revoked {}{others}", printable(&arn)));
    let input = json!({ "CertificateAuthorityArn": authority });
    let described =
        call(&mut api_client, "DescribeCertificateAuthority", &input).map_err(|error| {
            format!(
                "cannot check that a CRL lists the certificate, so clients may still accept it: \
                 {error}\n  the revocation is recorded; look for its serial number in the CA's CRL"
            )
        })?;
    require_published_crl(&described)
}

/// Fails if the answer of DescribeCertificateAuthority shows that no client can fetch a new CRL.
fn require_published_crl(described: &Value) -> Result<(), BoxError> {
    let crl = "/CertificateAuthority/RevocationConfiguration/CrlConfiguration/Enabled";
    let (mut causes, mut remedies) = (Vec::new(), Vec::new());
    if described.get("LacksCrlListener") == Some(&Value::Bool(true)) {
        causes.push("the server has no CRL listener");
        remedies.push(
            "add a [crl] table to the server's configuration and restart it, or pass --crl to \
             `strongroom dev`",
        );
    }
    if described.pointer(crl) == Some(&Value::Bool(false)) {
        causes.push("the CA publishes no CRL");
        remedies.push(
            "enable its CRL with `aws acm-pca update-certificate-authority \
             --certificate-authority-arn ARN --revocation-configuration \
             'CrlConfiguration={Enabled=true,CustomCname=HOST:PORT}'`, and install \
             http://HOST:PORT/crl/CA_ID.crl on the clients",
        );
    }
    let obstacle = text(described, "/KeyObstacle").ok();
    if let Some(obstacle) = &obstacle {
        causes.push("the CA cannot sign a new CRL");
        remedies.push(obstacle.as_str());
    }
    if causes.is_empty() {
        return Ok(());
    }
    Err(format!(
        "{}, so clients still accept the certificate\n  {}",
        causes.join(" and "),
        remedies.join("\n  ")
    )
    .into())
}

fn arn_of_serial(api_client: &mut ApiClient, serial: &str) -> Result<String, BoxError> {
    let authorities = all_authorities(api_client)?;
    let found = find(api_client, &authorities, &json!({ "Serial": serial }), 1)?;
    let certificate = found.first().ok_or_else(|| {
        let serial = printable(serial);
        format!(
            "no CA of this account and Region has a certificate with the serial number {serial}"
        )
    })?;
    api_client.switch_to(PRIVATE_CA)?;
    text(certificate, "/CertificateArn")
}

fn all_authorities(api_client: &mut ApiClient) -> Result<Vec<String>, BoxError> {
    let (operation, member) = ("ListCertificateAuthorities", "CertificateAuthorities");
    let authorities = list(api_client, operation, member, json!({}))?;
    authorities.iter().map(|it| text(it, "/Arn")).collect()
}

/// Returns the `limit` matches that expire first. Leaves `api_client` at Strongroom's own API.
fn find(
    api_client: &mut ApiClient,
    authorities: &[String],
    filters: &Value,
    limit: usize,
) -> Result<Vec<Value>, BoxError> {
    api_client.switch_to(STRONGROOM)?;
    let asked = Asked::of("ListIssuedCertificates");
    let mut found = Vec::new();
    for authority in authorities {
        let mut input = filters.as_object().cloned().unwrap_or_default();
        input.insert(
            "CertificateAuthorityArn".to_owned(),
            authority.as_str().into(),
        );
        input.insert("Limit".to_owned(), limit.min(PAGE_SIZE).into());
        found.extend(api_client.list_first(&asked, "Certificates", input.into(), limit)?);
    }
    found.sort_by_key(expiry);
    found.truncate(limit);
    Ok(found)
}

fn expiry(certificate: &Value) -> Option<i64> {
    certificate.get("NotAfter").and_then(Value::as_i64)
}

fn row(certificate: &Value) -> [String; 5] {
    let field = |pointer| text(certificate, pointer).unwrap_or_default();
    let end = expiry(certificate).and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
    let arn = field("/CertificateArn");
    [
        field("/Serial"),
        field("/State"),
        end.map(|end| end.to_string()).unwrap_or_default(),
        arn.split('/').nth(1).unwrap_or_default().to_owned(),
        names(certificate).unwrap_or_else(|| field("/Subject")),
    ]
}

/// Returns the first alternative names, if there are any.
fn names(certificate: &Value) -> Option<String> {
    let all = certificate.get("SubjectAlternativeNames")?.as_array()?;
    let shown = all.iter().take(NAMES_SHOWN).filter_map(Value::as_str);
    let shown = shown.collect::<Vec<_>>().join(", ");
    match all.len().saturating_sub(NAMES_SHOWN) {
        0 => (!all.is_empty()).then_some(shown),
        more => Some(format!("{shown} and {more} more")),
    }
}

/// Accepts the whole line that `openssl x509 -serial` prints. The server checks the digits.
fn serial_number(text: &str) -> Result<String, &'static str> {
    let text = identifier(text)?;
    identifier(text.trim_start_matches("serial=").trim_start_matches("0x"))
}

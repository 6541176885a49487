//! `strongroom ca acme`: creates an ACME endpoint with its domains, a role and an external account
//! binding, and prints what a client needs.

use std::collections::BTreeMap;
use std::io::Write;
use std::net::IpAddr;

use serde_json::{Value, json};
use strongroom_aws::acm;
use strongroom_http_client::Service;

use super::{call, open, text};
use crate::BoxError;
use crate::api_client::{Api, ApiClient, IAM};
use crate::input::{self, identifier};
use crate::output::{self, Standard};
use crate::secrets::masks::Masking;

/// The tag that names the CA of an endpoint.
pub(super) const AUTHORITY_TAG: &str = "strongroom:authority";
pub(super) const CERTIFICATE_MANAGER: Service = Service {
    signing_name: "acm",
    target_prefix: Some(acm::TARGET_PREFIX),
};

#[derive(clap::Args)]
#[command(group(clap::ArgGroup::new("names").required(true).multiple(true)))]
pub(super) struct Arguments {
    /// The ARN of the issuing CA
    #[arg(value_parser = identifier)]
    authority: String,
    /// Allow this domain and every name below it, including wildcards; may be repeated
    #[arg(long, group = "names", value_name = "NAME", value_parser = dns_name)]
    domain: Vec<String>,
    /// Allow exactly this name or IP address; may be repeated
    #[arg(long, group = "names", value_name = "NAME", value_parser = host)]
    host: Vec<String>,
    /// Allow the IP addresses of this range; may be repeated
    #[arg(long, group = "names", value_name = "CIDR", value_parser = network)]
    network: Vec<(IpAddr, u8)>,
    /// How long certificates are valid, such as 12h; 90d by default
    #[arg(long, value_name = "TIME")]
    lifetime: Option<String>,
    /// How long clients can register with the credentials; unlimited by default
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u16).range(1..))]
    register_days: Option<u16>,
    #[command(flatten)]
    masking: Masking,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    api: Api,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut api_client = open(&arguments.api, Some(arguments.authority.as_str()))?;
    api_client.switch_to(CERTIFICATE_MANAGER)?;
    let mut tags = vec![json!({ "Key": AUTHORITY_TAG, "Value": arguments.authority })];
    if let Some(lifetime) = &arguments.lifetime {
        tags.push(json!({ "Key": "strongroom:lifetime", "Value": lifetime }));
    }
    let creation = json!({
        "AuthorizationBehavior": "PRE_APPROVED",
        "CertificateAuthority": { "PublicCertificateAuthority": {} },
        "Tags": tags,
    });
    let endpoint = text(
        &call(&mut api_client, "CreateAcmeEndpoint", &creation)?,
        "/AcmeEndpointArn",
    )?;
    let mut created = vec![endpoint.clone()];
    set_up(&mut api_client, arguments, &endpoint, &mut created).map_err(|error| {
        let input = json!({ "AcmeEndpointArn": endpoint });
        let deleted = (api_client.switch_to(CERTIFICATE_MANAGER))
            .and_then(|()| call(&mut api_client, "DeleteAcmeEndpoint", &input));
        created.retain(|arn| deleted.is_err() || *arn != endpoint);
        match created.is_empty() {
            true => error,
            false => format!(
                "{error}\n  delete the remaining resources: {}",
                created.join(", ")
            )
            .into(),
        }
    })
}

/// Completes `endpoint` and prints its settings. Adds the role to `created` once it exists.
fn set_up(
    api_client: &mut ApiClient,
    arguments: &Arguments,
    endpoint: &str,
    created: &mut Vec<String>,
) -> Result<(), BoxError> {
    // Of repeated names the last remains, so a domain replaces the host of the same name.
    let networks: Vec<String> = arguments.network.iter().copied().map(range).collect();
    let hosts = arguments.host.iter().chain(&networks);
    let hosts = hosts.map(|name| (name, "DISABLED"));
    let domains = arguments.domain.iter().map(|name| (name, "ENABLED"));
    let mut scopes = BTreeMap::new();
    scopes.extend(hosts.chain(domains));
    for (name, scope) in scopes {
        let scope = json!({ "ExactDomain": "ENABLED", "Subdomains": scope, "Wildcards": scope });
        let input = json!({
            "AcmeEndpointArn": endpoint,
            "DomainName": name,
            "PrevalidationOptions": { "DnsPrevalidation": { "DomainScope": scope } },
        });
        call(api_client, "CreateAcmeDomainValidation", &input)?;
    }
    let role = create_role(api_client, arguments, endpoint, created)?;
    api_client.switch_to(CERTIFICATE_MANAGER)?;
    let expiration = arguments
        .register_days
        .map(|days| json!({ "Type": "DAYS", "Value": days }));
    let input = json!({ "AcmeEndpointArn": endpoint, "RoleArn": role, "Expiration": expiration });
    let binding = call(api_client, "CreateAcmeExternalAccountBinding", &input)?;
    let binding = text(
        &binding,
        "/ExternalAccountBinding/AcmeExternalAccountBindingArn",
    )?;
    let input = json!({ "AcmeExternalAccountBindingArn": binding });
    let credentials = call(
        api_client,
        "GetAcmeExternalAccountBindingCredentials",
        &input,
    )?;
    let described = call(
        api_client,
        "DescribeAcmeEndpoint",
        &json!({ "AcmeEndpointArn": endpoint }),
    )?;
    let url = text(&described, "/AcmeEndpoint/EndpointUrl")?;
    let (key_id, mac_key) = (
        text(&credentials, "/KeyId")?,
        text(&credentials, "/MacKey")?,
    );
    arguments.masking.hide([mac_key.as_str()].into_iter())?;
    if arguments.json {
        let settings = json!({
            "EndpointUrl": url, "KeyId": key_id, "MacKey": mac_key,
            "AcmeEndpointArn": endpoint, "AcmeExternalAccountBindingArn": binding, "RoleArn": role,
        });
        return Ok(writeln!(Standard, "{settings:#}")?);
    }
    for (name, value) in [
        ("ACME_SERVER", url),
        ("ACME_EAB_KID", key_id),
        ("ACME_EAB_HMAC_KEY", mac_key),
    ] {
        writeln!(Standard, "{name}={}", shlex::try_quote(&value)?)?;
    }
    output::note(&format!(
        "strongroom: created {endpoint}\n  and {role}\n  \
         keep ACME_EAB_HMAC_KEY secret: it obtains certificates for these names"
    ));
    Ok(())
}

/// Creates a role that may request the allowed names through `endpoint`, and revoke certificates.
/// Returns its ARN.
fn create_role(
    api_client: &mut ApiClient,
    arguments: &Arguments,
    endpoint: &str,
    created: &mut Vec<String>,
) -> Result<String, BoxError> {
    let name = format!("acme-{}", endpoint.rsplit('/').next().unwrap_or_default());
    let field = |index| endpoint.split(':').nth(index).unwrap_or_default();
    let arn = format!("arn:{}:iam::{}:role/{name}", field(1), field(4));
    let trust = policy(&[json!({
        "Effect": "Allow",
        "Principal": { "Service": "acm-acme.amazonaws.com" },
        "Action": "sts:AssumeRole",
        "Condition": { "ArnEquals": { "aws:SourceArn": endpoint } },
    })]);
    let below = arguments.domain.iter().map(|domain| format!("*.{domain}"));
    let names = arguments
        .domain
        .iter()
        .chain(&arguments.host)
        .cloned()
        .chain(below)
        .chain(arguments.network.iter().copied().map(pattern));
    let issuing = json!({
        "Effect": "Allow",
        "Action": "acm:RequestCertificate",
        "Resource": "*",
        "Condition": { "ForAllValues:StringLike": { "acm:DomainNames": names.collect::<Vec<_>>() } },
    });
    let revoking = json!({ "Effect": "Allow", "Action": "acm:RevokeCertificate", "Resource": "*" });
    let permissions = policy(&[issuing, revoking]);
    api_client.switch_to(IAM)?;
    api_client.call_iam(
        "CreateRole",
        &[("RoleName", &name), ("AssumeRolePolicyDocument", &trust)],
    )?;
    created.push(arn.clone());
    let parameters = [
        ("RoleName", &*name),
        ("PolicyName", "names"),
        ("PolicyDocument", &permissions),
    ];
    api_client.call_iam("PutRolePolicy", &parameters)?;
    Ok(arn)
}

fn policy(statements: &[Value]) -> String {
    json!({ "Version": "2012-10-17", "Statement": statements }).to_string()
}

fn range((address, length): (IpAddr, u8)) -> String {
    match (address, length) {
        (IpAddr::V4(_), 32) | (IpAddr::V6(_), 128) => address.to_string(),
        _ => format!("{address}/{length}"),
    }
}

/// Returns a policy's pattern that covers a range. The domain validation enforces its exact bounds.
fn pattern((address, length): (IpAddr, u8)) -> String {
    let IpAddr::V4(address) = address else {
        return "*:*".to_owned();
    };
    let mut octets = address.octets().map(|octet| octet.to_string());
    for octet in octets.iter_mut().skip(usize::from(length / 8)) {
        "*".clone_into(octet);
    }
    octets.join(".")
}

fn network(text: &str) -> Result<(IpAddr, u8), &'static str> {
    let (address, length) = text.trim().split_once('/').unwrap_or_default();
    match (address.parse(), length.parse()) {
        (Ok(address), Ok(length)) => Ok((address, length)),
        _ => Err("expected a range such as 10.1.0.0/16; --host allows one address"),
    }
}

fn host(text: &str) -> Result<String, &'static str> {
    match text.trim().trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => Ok(address.to_string()),
        Err(_) => dns_name(text),
    }
}

/// A wildcard is refused, because stripping it would allow more than was asked for.
fn dns_name(text: &str) -> Result<String, &'static str> {
    if text.contains('*') {
        return Err("expected a name without a wildcard; --domain allows every name below it");
    }
    let address = text.trim().split('/').next().unwrap_or_default();
    if address.parse::<IpAddr>().is_ok() {
        return Err("expected a DNS name; --host allows an IP address, and --network a range");
    }
    let name = input::domain(text.trim().trim_end_matches('.'))?;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-.".contains(&byte);
    match name.bytes().all(is_allowed) {
        true => Ok(name),
        false => {
            Err("expected letters, digits, hyphens and dots; write international names in Punycode")
        }
    }
}

//! `strongroom ca acme`: creates an ACME endpoint with its domains, a role and an external account
//! binding, and prints what a client needs.

use std::collections::BTreeMap;
use std::io::Write;
use std::net::Ipv4Addr;

use serde_json::{Value, json};
use strongroom_aws::{acm, uri};
use strongroom_client::Service;

use super::{call, open, text};
use crate::Failed;
use crate::customer::{Api, Asked, Customer};
use crate::input::{self, identifier};
use crate::output::{self, Standard};

const CERTIFICATE_MANAGER: Service = Service {
    signing_name: "acm",
    target_prefix: Some(acm::TARGET_PREFIX),
};
const IAM: Service = Service {
    signing_name: "iam",
    target_prefix: None,
};
const IAM_VERSION: &str = "2010-05-08";

#[derive(clap::Args)]
#[command(group(clap::ArgGroup::new("names").required(true).multiple(true)))]
pub(super) struct Arguments {
    /// The ARN of the issuing CA
    #[arg(value_parser = identifier)]
    authority: String,
    /// Allow this domain and every name below it, including wildcards; may be repeated
    #[arg(long, group = "names", value_name = "NAME", value_parser = dns_name)]
    domain: Vec<String>,
    /// Allow exactly this name; may be repeated
    #[arg(long, group = "names", value_name = "NAME", value_parser = dns_name)]
    host: Vec<String>,
    /// How long clients can register with the credentials; unlimited by default
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u16).range(1..))]
    register_days: Option<u16>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    api: Api,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failed> {
    let mut customer = open(&arguments.api, Some(arguments.authority.as_str()))?;
    customer.switch_to(CERTIFICATE_MANAGER)?;
    let creation = json!({
        "AuthorizationBehavior": "PRE_APPROVED",
        "CertificateAuthority": { "PublicCertificateAuthority": {} },
        "Tags": [{ "Key": "strongroom:authority", "Value": arguments.authority }],
    });
    let endpoint = text(
        &call(&mut customer, "CreateAcmeEndpoint", &creation)?,
        "/AcmeEndpointArn",
    )?;
    let mut created = vec![endpoint.clone()];
    set_up(&mut customer, arguments, &endpoint, &mut created).map_err(|error| {
        let input = json!({ "AcmeEndpointArn": endpoint });
        let deleted = (customer.switch_to(CERTIFICATE_MANAGER))
            .and_then(|()| call(&mut customer, "DeleteAcmeEndpoint", &input));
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
    customer: &mut Customer,
    arguments: &Arguments,
    endpoint: &str,
    created: &mut Vec<String>,
) -> Result<(), Failed> {
    // Of repeated names the last remains, so a domain replaces the host of the same name.
    let hosts = arguments.host.iter().map(|name| (name, "DISABLED"));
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
        call(customer, "CreateAcmeDomainValidation", &input)?;
    }
    let role = create_role(customer, arguments, endpoint, created)?;
    customer.switch_to(CERTIFICATE_MANAGER)?;
    let expiration = arguments
        .register_days
        .map(|days| json!({ "Type": "DAYS", "Value": days }));
    let input = json!({ "AcmeEndpointArn": endpoint, "RoleArn": role, "Expiration": expiration });
    let binding = call(customer, "CreateAcmeExternalAccountBinding", &input)?;
    let binding = text(
        &binding,
        "/ExternalAccountBinding/AcmeExternalAccountBindingArn",
    )?;
    let input = json!({ "AcmeExternalAccountBindingArn": binding });
    let credentials = call(customer, "GetAcmeExternalAccountBindingCredentials", &input)?;
    let described = call(
        customer,
        "DescribeAcmeEndpoint",
        &json!({ "AcmeEndpointArn": endpoint }),
    )?;
    let url = text(&described, "/AcmeEndpoint/EndpointUrl")?;
    let (key_id, mac_key) = (
        text(&credentials, "/KeyId")?,
        text(&credentials, "/MacKey")?,
    );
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
    customer: &mut Customer,
    arguments: &Arguments,
    endpoint: &str,
    created: &mut Vec<String>,
) -> Result<String, Failed> {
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
        .chain(below);
    let issuing = json!({
        "Effect": "Allow",
        "Action": "acm:RequestCertificate",
        "Resource": "*",
        "Condition": { "ForAllValues:StringLike": { "acm:DomainNames": names.collect::<Vec<_>>() } },
    });
    let revoking = json!({ "Effect": "Allow", "Action": "acm:RevokeCertificate", "Resource": "*" });
    let permissions = policy(&[issuing, revoking]);
    customer.switch_to(IAM)?;
    call_iam(
        customer,
        "CreateRole",
        &[("RoleName", &name), ("AssumeRolePolicyDocument", &trust)],
    )?;
    created.push(arn.clone());
    let parameters = [
        ("RoleName", &*name),
        ("PolicyName", "names"),
        ("PolicyDocument", &permissions),
    ];
    call_iam(customer, "PutRolePolicy", &parameters)?;
    Ok(arn)
}

fn policy(statements: &[Value]) -> String {
    json!({ "Version": "2012-10-17", "Statement": statements }).to_string()
}

fn call_iam(
    customer: &mut Customer,
    action: &str,
    parameters: &[(&str, &str)],
) -> Result<(), Failed> {
    let mut form = format!("Action={action}&Version={IAM_VERSION}");
    for (name, value) in parameters {
        form.push_str(&format!("&{name}="));
        uri::encode(value.as_bytes(), &mut form);
    }
    customer.call_with_form(&Asked::of(action), &form)
}

/// A wildcard is refused, because stripping it would allow more than was asked for.
fn dns_name(text: &str) -> Result<String, &'static str> {
    if text.contains('*') {
        return Err("expected a name without a wildcard; --domain allows every name below it");
    }
    let name = input::domain(text.trim().trim_end_matches('.'))?;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-.".contains(&byte);
    if name.parse::<Ipv4Addr>().is_ok() {
        Err("expected a DNS name; ACME certificates cannot have IP addresses")
    } else if !name.bytes().all(is_allowed) {
        Err("expected letters, digits, hyphens and dots; write international names in Punycode")
    } else if !name.contains('.') {
        Err("expected at least two labels, such as nas.internal")
    } else {
        Ok(name)
    }
}

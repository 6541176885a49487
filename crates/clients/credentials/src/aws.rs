//! The endpoints of AWS itself.

use strongroom_base::id::Region;
use strongroom_http_client::Service;

/// The domain of the APIs in each partition.
const DOMAINS: [(&str, &str); 3] = [
    ("aws", ".amazonaws.com"),
    ("aws-us-gov", ".amazonaws.com"),
    ("aws-cn", ".amazonaws.com.cn"),
];
/// The domains of the European Sovereign Cloud and of dual-stack endpoints.
const OTHER_DOMAINS: [&str; 3] = [".amazonaws.eu", ".api.aws", ".api.amazonwebservices.com.cn"];
const SERVICES: [&str; 6] = ["cloudtrail", "iam", "kms", "secretsmanager", "ssm", "sts"];

/// Returns the URL of `service`, unless the partition of `region` is unknown.
pub(super) fn url(service: Service, region: &Region) -> Option<String> {
    let (_, domain) = DOMAINS
        .into_iter()
        .find(|(partition, _)| *partition == region.partition())?;
    Some(format!("https://{}.{region}{domain}", service.signing_name))
}

/// Returns whether `url` is an API of AWS, as opposed to a server that only runs there.
pub(super) fn is_api(url: &str) -> bool {
    let uri = crate::input::url(url).unwrap_or_default();
    let host = uri
        .host()
        .unwrap_or_default()
        .trim_end_matches('.')
        .to_ascii_lowercase();
    let mut domains = DOMAINS
        .into_iter()
        .map(|(_, domain)| domain)
        .chain(OTHER_DOMAINS);
    domains.any(|domain| host.ends_with(domain))
        && host
            .split('.')
            .any(|label| SERVICES.contains(&label.trim_end_matches("-fips")))
}

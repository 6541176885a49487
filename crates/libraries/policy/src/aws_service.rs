//! Recognizes the service principal names in policies and grants. It checks their form instead of a
//! fixed list, because AWS keeps adding services and a policy that names a new one must be
//! accepted.

/// The suffixes of service principals: the domains of AWS's partitions, and the domain of internal
/// services that no client calls.
const DOMAINS: &[&str] = &[
    "amazonaws.com",
    "amazonaws.com.cn",
    "amazonaws.eu",
    "c2s.ic.gov",
    "sc2s.sgov.gov",
    "cloud.adc-e.uk",
    "csp.hci.ic.gov",
    "aws.internal",
];

/// The only service principals outside those domains.
const ALEXA: &[&str] = &["alexa-appkit.amazon.com", "alexa-connectedhome.amazon.com"];

/// Returns whether `name` has the form of an AWS service principal, such as `s3.amazonaws.com`,
/// `logs.eu-west-1.amazonaws.com` or `delivery.logs.amazonaws.com`. Names are case-sensitive (IAM
/// API, CreateServiceLinkedRole) and in lower case.
pub fn is_aws_service(name: &str) -> bool {
    let is_below = |domain: &&str| {
        let labels = name.strip_suffix(*domain);
        let labels = labels.and_then(|labels| labels.strip_suffix('.'));
        labels.is_some_and(|labels| labels.split('.').all(is_label))
    };
    ALEXA.contains(&name) || DOMAINS.iter().any(is_below)
}

fn is_label(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    !text.is_empty() && text.bytes().all(is_plain)
}

#[cfg(test)]
mod tests {
    use super::is_aws_service;

    #[test]
    fn names_of_services_are_told_from_others() {
        for (name, expected) in [
            ("s3.amazonaws.com", true),
            ("logs.eu-west-1.amazonaws.com", true),
            ("delivery.logs.amazonaws.com", true),
            ("s3.data-source.lustre.fsx.amazonaws.com", true),
            ("ec2.amazonaws.com.cn", true),
            ("logs.cn-north-1.amazonaws.com.cn", true),
            ("ec2.c2s.ic.gov", true),
            ("api-service.dnssec.route53.aws.internal", true),
            ("alexa-appkit.amazon.com", true),
            ("nonsense.example.com", false),
            ("www.amazon.com", false),
            ("amazonaws.com", false),
            (".amazonaws.com", false),
            ("s3..amazonaws.com", false),
            ("S3.amazonaws.com", false),
            ("s3.amazonaws.com.", false),
            ("s3.amazonaws.com.example.com", false),
            ("s3-amazonaws.com", false),
            ("evilamazonaws.com", false),
            ("*.amazonaws.com", false),
            ("", false),
        ] {
            assert_eq!(is_aws_service(name), expected, "{name}");
        }
    }
}

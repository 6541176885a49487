//! The names and paths of service-linked roles (IAM User Guide, "Service-linked roles", and each
//! service's guide). No other role may use them, and only the service can change these roles.

use crate::storage::records::Entity;

/// The path prefix that is reserved for service-linked roles.
pub const PATH_PREFIX: &str = "/aws-service-role/";
/// The name prefix that is reserved for service-linked roles.
pub const NAME_PREFIX: &str = "AWSServiceRoleFor";

/// The part of a role name after [`NAME_PREFIX`], where it differs from the service's own name.
const NAMES: &[(&str, &str)] = &[
    ("access-analyzer.amazonaws.com", "AccessAnalyzer"),
    ("autoscaling.amazonaws.com", "AutoScaling"),
    (
        "cks.kms.amazonaws.com",
        "KeyManagementServiceCustomKeyStores",
    ),
    ("cloudtrail.amazonaws.com", "CloudTrail"),
    (
        "cloudwatch-crossaccount.amazonaws.com",
        "CloudWatchCrossAccount",
    ),
    ("connect.amazonaws.com", "AmazonConnect"),
    (
        "custom-resource.application-autoscaling.amazonaws.com",
        "ApplicationAutoScaling_CustomResource",
    ),
    (
        "dynamodb.application-autoscaling.amazonaws.com",
        "ApplicationAutoScaling_DynamoDBTable",
    ),
    ("ecs.amazonaws.com", "ECS"),
    (
        "ecs.application-autoscaling.amazonaws.com",
        "ApplicationAutoScaling_ECSService",
    ),
    ("eks-fargate.amazonaws.com", "AmazonEKSForFargate"),
    ("eks-nodegroup.amazonaws.com", "AmazonEKSNodegroup"),
    ("eks.amazonaws.com", "AmazonEKS"),
    ("elasticache.amazonaws.com", "ElastiCache"),
    ("elasticbeanstalk.amazonaws.com", "ElasticBeanstalk"),
    ("elasticloadbalancing.amazonaws.com", "ElasticLoadBalancing"),
    ("emr-containers.amazonaws.com", "AmazonEMRContainers"),
    ("es.amazonaws.com", "AmazonElasticsearchService"),
    ("events.amazonaws.com", "CloudWatchEvents"),
    ("globalaccelerator.amazonaws.com", "GlobalAccelerator"),
    ("guardduty.amazonaws.com", "AmazonGuardDuty"),
    ("inspector2.amazonaws.com", "AmazonInspector2"),
    ("lex.amazonaws.com", "LexBots"),
    ("lexv2.amazonaws.com", "LexV2Bots"),
    ("macie.amazonaws.com", "AmazonMacie"),
    (
        "mrk.kms.amazonaws.com",
        "KeyManagementServiceMultiRegionKeys",
    ),
    ("opensearchservice.amazonaws.com", "AmazonOpenSearchService"),
    ("ops.apigateway.amazonaws.com", "APIGateway"),
    ("rds.amazonaws.com", "RDS"),
    ("replication.dynamodb.amazonaws.com", "DynamoDBReplication"),
    ("securityhub.amazonaws.com", "SecurityHub"),
    ("spot.amazonaws.com", "EC2Spot"),
    ("spotfleet.amazonaws.com", "EC2SpotFleet"),
    ("ssm.amazonaws.com", "AmazonSSM"),
    ("sso.amazonaws.com", "SSO"),
    ("transitgateway.amazonaws.com", "VPCTransitGateway"),
    ("trustedadvisor.amazonaws.com", "TrustedAdvisor"),
];
/// The services that can have several service-linked roles, distinguished by a name suffix.
const WITH_SUFFIX: &[&str] = &[
    "autoscaling.amazonaws.com",
    "connect.amazonaws.com",
    "lexv2.amazonaws.com",
];

/// Returns whether `service` can have several service-linked roles.
pub fn takes_suffix(service: &str) -> bool {
    WITH_SUFFIX.contains(&service)
}

/// Returns the path of the roles of `service`.
pub fn path_of(service: &str) -> String {
    format!("{PATH_PREFIX}{service}/")
}

/// Returns the name of the role of `service`.
pub fn name_of(service: &str, suffix: Option<&str>) -> String {
    let known = NAMES.iter().find(|(name, _)| *name == service);
    let own = match known {
        Some((_, own)) => (*own).to_owned(),
        None => capitalized(service),
    };
    match suffix {
        Some(suffix) => format!("{NAME_PREFIX}{own}_{suffix}"),
        None => format!("{NAME_PREFIX}{own}"),
    }
}

/// Returns the service that `role` is linked to, if any.
pub fn service_of(role: &Entity) -> Option<&str> {
    let service = role.path.strip_prefix(PATH_PREFIX)?.strip_suffix('/')?;
    Some(service)
}

/// `backup.amazonaws.com` -> `Backup`
fn capitalized(service: &str) -> String {
    let own = service.split('.').next().unwrap_or_default();
    let words = own.split('-').map(|word| {
        let mut word = word.to_owned();
        if let Some(first) = word.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        word
    });
    words.collect()
}

#[cfg(test)]
mod tests {
    use strongroom_policy::is_aws_service;

    use super::*;

    #[test]
    fn roles_are_called_as_aws_calls_them() {
        for (service, suffix, wanted) in [
            (
                "autoscaling.amazonaws.com",
                Some("web"),
                "AWSServiceRoleForAutoScaling_web",
            ),
            (
                "mrk.kms.amazonaws.com",
                None,
                "AWSServiceRoleForKeyManagementServiceMultiRegionKeys",
            ),
            ("backup.amazonaws.com", None, "AWSServiceRoleForBackup"),
            (
                "codestar-notifications.amazonaws.com",
                None,
                "AWSServiceRoleForCodestarNotifications",
            ),
        ] {
            assert_eq!(name_of(service, suffix), wanted);
        }
    }

    #[test]
    fn services_are_sorted_and_possible() {
        assert!(NAMES.is_sorted());
        for (service, _) in NAMES {
            assert!(is_aws_service(service), "{service}");
            assert!(name_of(service, None).len() <= 64, "{service}");
        }
    }
}

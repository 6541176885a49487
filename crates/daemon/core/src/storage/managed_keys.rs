//! AWS managed keys (`alias/aws/NAME`): the services that have one, and their policies, which are
//! generated instead of stored.

use strongroom_aws::{kmip, text};
use strongroom_base::id::{AccountId, Region};

use super::key::KeyName;

/// The prefix of the aliases of AWS managed keys.
pub const PREFIX: &str = "alias/aws/";

/// The services with an AWS managed key, as pairs of NAME and endpoint prefix, sorted by NAME.
pub const SERVICES: &[(&str, &str)] = &[
    ("acm", "acm"),
    ("backup", "backup"),
    ("cloud9", "cloud9"),
    ("codeartifact", "codeartifact"),
    ("codebuild", "codebuild"),
    ("codecommit", "codecommit"),
    ("connect", "connect"),
    ("dynamodb", "dynamodb"),
    ("ebs", "ec2"),
    ("elasticfilesystem", "elasticfilesystem"),
    ("es", "es"),
    ("glue", "glue"),
    ("kinesis", "kinesis"),
    ("kinesisvideo", "kinesisvideo"),
    ("lambda", "lambda"),
    ("lightsail", "lightsail"),
    ("rds", "rds"),
    ("redshift", "redshift"),
    ("s3", "s3"),
    ("secretsmanager", "secretsmanager"),
    ("ses", "ses"),
    ("sns", "sns"),
    ("sqs", "sqs"),
    ("ssm", "ssm"),
    ("workspaces", "workspaces"),
    ("xray", "xray"),
];

/// An extra statement in the policy of ACM's key. An automatic renewal has no caller, so
/// kms:ViaService is absent and the first statement does not apply. A renewal only encrypts, so
/// this statement does not allow decryption.
const RENEWAL_STATEMENT: &str = r#", {
    "Sid" : "Allow Certificate Manager to encrypt the keys of renewed certificates",
    "Effect" : "Allow",
    "Principal" : {
      "Service" : "acm.amazonaws.com"
    },
    "Action" : "kms:GenerateDataKey",
    "Resource" : "*"
  }"#;

/// Returns the aliases of all AWS managed keys, whether or not the keys exist.
pub fn alias_names() -> impl Iterator<Item = String> {
    let names = SERVICES.iter();
    names.map(|(name, _)| format!("{PREFIX}{name}"))
}

/// Returns the service NAME if `alias` is the alias of an AWS managed key.
pub(crate) fn service(alias: &str) -> Option<&'static str> {
    let name = alias.strip_prefix(PREFIX)?;
    let names = SERVICES.iter().map(|(known, _)| *known);
    // KMIP is not in `SERVICES`: AWS has no such service, so its alias is listed only once its key
    // exists.
    names
        .chain([kmip::SIGNING_NAME])
        .find(|known| *known == name)
}

/// Returns the policy of the AWS managed key of service `name`, as GetKeyPolicy shows it.
pub fn policy(name: &str, key: &KeyName) -> String {
    let (account, region): (&AccountId, &Region) = (&key.account, &key.region);
    let partition = region.partition();
    let via = via_service(name, region);
    let sid = text::managed_key_statement(name);
    let renewal = if name == "acm" { RENEWAL_STATEMENT } else { "" };
    format!(
        r#"{{
  "Version" : "2012-10-17",
  "Id" : "auto-{name}-1",
  "Statement" : [ {{
    "Sid" : "{sid}",
    "Effect" : "Allow",
    "Principal" : {{
      "AWS" : "*"
    }},
    "Action" : [ "kms:Encrypt", "kms:Decrypt", "kms:ReEncrypt*", "kms:GenerateDataKey*", "kms:CreateGrant", "kms:DescribeKey" ],
    "Resource" : "*",
    "Condition" : {{
      "StringEquals" : {{
        "kms:ViaService" : "{via}",
        "kms:CallerAccount" : "{account}"
      }}
    }}
  }}, {{
    "Sid" : "Allow direct access to key metadata to the account",
    "Effect" : "Allow",
    "Principal" : {{
      "AWS" : "arn:{partition}:iam::{account}:root"
    }},
    "Action" : [ "kms:Describe*", "kms:Get*", "kms:List*", "kms:RevokeGrant" ],
    "Resource" : "*"
  }}{renewal} ]
}}"#
    )
}

/// Returns the value of `kms:ViaService` for the AWS managed key `name`: the endpoint of its
/// service in the Region (KMS Developer Guide, "kms:ViaService").
fn via_service(name: &str, region: &Region) -> String {
    let known = SERVICES.iter().find(|(known, _)| *known == name);
    service_endpoint(known.map_or(name, |(_, service)| service), region)
}

/// Returns the endpoint of a service in `region`, in the form that kms:ViaService uses.
pub(crate) fn service_endpoint(service: &str, region: &Region) -> String {
    let suffix = match region.partition() {
        "aws-cn" => "amazonaws.com.cn",
        _ => "amazonaws.com",
    };
    [service, region.as_str(), suffix].join(".")
}

//! The stored values that a person has read or written.

use strongroom_aws::strongroom::{
    KnownValue, KnownValueList, ResourceUse, SearchEventsResponse, kind_and_name,
};
use strongroom_base::id::Region;

/// The beginnings of the actions after which a caller knows a value.
const DISCLOSURES: [&str; 11] = [
    "acm:ExportCertificate",
    "acm:ImportCertificate",
    "kmip:Get",
    "kmip:Register",
    "kms:ImportKeyMaterial",
    "secretsmanager:CreateSecret",
    "secretsmanager:GetSecretValue",
    "secretsmanager:PutSecretValue",
    "secretsmanager:UpdateSecret",
    "ssm:GetParameter",
    "ssm:PutParameter",
];

/// Accompanies every list, so that a short one is no all-clear for anything else.
pub(super) const EXAMINED: &str = "Only stored values were examined: secrets, parameters, KMIP keys, \
    imported key material, and the private keys that ACM exported or imported. The user may also know \
    data keys and their pairs, S3 objects, HSM keys, and whatever they decrypted.";

/// Returns the values that the uses in a summary of `region` have disclosed.
pub(super) fn known(region: &Region, summary: &SearchEventsResponse) -> KnownValueList {
    let uses = summary.uses.iter().flat_map(|list| &list.0);
    let disclosures = uses.filter(|used| is_disclosure(used));
    KnownValueList(disclosures.map(|used| describe(region, used)).collect())
}

fn is_disclosure(used: &ResourceUse) -> bool {
    let (action, arn) = (used.action.as_str(), used.resource.as_str());
    let is_value = arn != "*" && !arn.ends_with('/') && !arn.contains(":parameter/aws/reference/");
    is_value && DISCLOSURES.iter().any(|start| action.starts_with(start))
}

fn describe(region: &Region, used: &ResourceUse) -> KnownValue {
    let arn = used.resource.as_str();
    let (kind, name) = match (kind_and_name(arn), arn.split_once(":object/")) {
        (Some((kind, name)), _) => (kind.as_str(), name),
        (None, Some((_, name))) => ("KMIP object", name),
        (None, None) if arn.contains(":acm:") => ("certificate", arn),
        (None, None) => ("", arn),
    };
    KnownValue {
        kind: kind.into(),
        name: name.into(),
        arn: arn.into(),
        region: region.as_str().into(),
        time: used.time,
    }
}

//! The call of KMS that Secrets Manager or Parameter Store makes with its caller's permissions.

use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_aws::kms::EncryptionContextType;
use strongroom_core::access::resolve::{self, Naming, Reference};
use strongroom_core::call::Source;
use strongroom_core::failure::Failure;
use strongroom_core::identity::Caller;
use strongroom_core::kms::Kms;
use strongroom_core::request::nested;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::secrets::{DEFAULT_KEY, Place, Secret};
use strongroom_service_secretsmanager::dependents::version_keys;
use strongroom_service_ssm::encryption::CONTEXT_KEY;
use strongroom_service_ssm::name::ParameterName;
use strongroom_service_ssm::queries::parameter;

use super::asked::Resource;

pub(crate) struct KeyUse {
    pub action: &'static str,
    /// Permission on any one of them suffices.
    pub keys: Vec<Arc<Key>>,
    pub source: Source,
    pub context: EncryptionContextType,
}

impl KeyUse {
    /// Returns the call that `action` causes for the current version, if it has an existing key.
    pub(crate) fn of(
        kms: &Kms,
        resource: &Resource,
        action: &str,
    ) -> Result<Option<Self>, Failure> {
        match resource {
            Resource::Secret(secret) => Self::of_secret(kms, secret, action),
            Resource::Own(arn, _) => Self::of_parameter(kms, arn, action),
            _ => Ok(None),
        }
    }

    /// Returns the keys that only other versions of `resource` have.
    pub(crate) fn other_keys(
        &self,
        kms: &Kms,
        resource: &Resource,
    ) -> Result<Vec<Arc<Key>>, Failure> {
        let (place, mut arns) = match (resource, ParameterName::of_arn(resource.arn())) {
            (Resource::Secret(secret), _) => {
                let versions = version_keys(&kms.records, &secret.record)?.into_iter();
                (
                    secret.record.full_name().place(),
                    BTreeSet::from_iter(versions.flat_map(|(_, keys)| keys)),
                )
            }
            (_, Some(name)) => {
                let found = parameter(&kms.records, &name)?;
                (
                    name.place(),
                    found
                        .iter()
                        .flat_map(|found| found.record.keys.keys().cloned())
                        .collect(),
                )
            }
            _ => return Ok(Vec::new()),
        };
        arns.retain(|arn| self.keys.iter().all(|key| key.arn != *arn));
        existing(kms, &place, &Vec::from_iter(arns))
    }

    fn of_secret(kms: &Kms, secret: &Secret, action: &str) -> Result<Option<Self>, Failure> {
        let current = secret.record.labelled("AWSCURRENT").unwrap_or_default();
        let next_key = secret.record.kms_key_id.as_deref().unwrap_or(DEFAULT_KEY);
        let (action, keys) = match action {
            "secretsmanager:GetSecretValue" if current.is_empty() => {
                ("kms:Decrypt", vec![next_key.to_owned()])
            }
            "secretsmanager:GetSecretValue" => {
                let mut record = secret.record.clone();
                record.versions.retain(|version| version.id == current);
                let (_, keys) = version_keys(&kms.records, &record)?
                    .pop()
                    .unwrap_or_default();
                ("kms:Decrypt", keys)
            }
            "secretsmanager:PutSecretValue" => ("kms:GenerateDataKey", vec![next_key.to_owned()]),
            _ => return Ok(None),
        };
        let keys = existing(kms, &secret.record.full_name().place(), &keys)?;
        let context = [
            ("SecretARN", secret.arn.as_str()),
            ("SecretVersionId", current),
        ];
        Ok(Self::new(
            "secretsmanager.amazonaws.com",
            action,
            keys,
            &context,
        ))
    }

    fn of_parameter(kms: &Kms, arn: &str, action: &str) -> Result<Option<Self>, Failure> {
        let action = match action {
            "ssm:GetParameter" | "ssm:GetParameters" | "ssm:GetParameterHistory" => "kms:Decrypt",
            "ssm:PutParameter" => "kms:Encrypt",
            _ => return Ok(None),
        };
        let Some(name) = ParameterName::of_arn(arn) else {
            return Ok(None);
        };
        let found = parameter(&kms.records, &name)?;
        let key = found.and_then(|found| found.record.latest.key_arn().map(str::to_owned));
        let keys = existing(kms, &name.place(), key.as_slice())?;
        Ok(Self::new(
            "ssm.amazonaws.com",
            action,
            keys,
            &[(CONTEXT_KEY, arn)],
        ))
    }

    fn new(
        service: &str,
        action: &'static str,
        keys: Vec<Arc<Key>>,
        pairs: &[(&str, &str)],
    ) -> Option<Self> {
        let mut context = EncryptionContextType::default();
        for &(name, value) in pairs {
            context.0.insert(name.into(), value.into());
        }
        (!keys.is_empty()).then(|| Self {
            action,
            keys,
            source: nested::source(service),
            context,
        })
    }
}

fn existing(
    kms: &Kms,
    (account, region): &Place,
    names: &[String],
) -> Result<Vec<Arc<Key>>, Failure> {
    let (owner, mut keys) = (Caller::root(*account, String::new(), region), Vec::new());
    for name in names {
        let reference =
            Reference::parse(name, Naming::KeyOrAlias, &owner, region).map_err(Failure::from);
        match reference.and_then(|reference| resolve::key(&kms.records, &reference)) {
            Ok(key) => keys.push(key),
            Err(Failure::Refused(_)) => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(keys)
}

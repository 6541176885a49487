//! Decrypts the values of the secrets and parameters in a backup, and wipes them at once.

use strongroom_base::id::Region;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::key_process::CallError;
use strongroom_core::storage::records::{KeyState, Stored};
use strongroom_key_protocol::ciphertext::material_id;
use strongroom_key_protocol::command::Decrypt;
use strongroom_key_protocol::context::canonical;
use strongroom_key_protocol::scheme::EncryptionScheme;
use strongroom_service_secretsmanager::from_backup::{SavedSecret, context, open};
use strongroom_service_secretsmanager::records::secrets::SecretRecord;
use strongroom_service_ssm::encryption::{self, CONTEXT_KEY, kms_ciphertext};
use strongroom_service_ssm::from_backup::SavedParameter;
use strongroom_service_ssm::queries::PARAMETERS;
use strongroom_service_ssm::records::ParameterRecord;
use strongroom_store::Table;

use super::Check;

/// The secrets or parameters of a backup.
#[derive(Default)]
pub struct SecretReport {
    /// Their number.
    pub count: u64,
    /// Their values that decrypt.
    pub values: u64,
    /// The values whose KMS keys are disabled, deleted or in a custom key store.
    pub unchecked: u64,
}

impl Check<'_> {
    pub(super) async fn secrets(&mut self) -> Result<(), Failure> {
        let mut after = None;
        while let Some(record) =
            self.records
                .read_next::<SecretRecord>(Table::Secrets, &[], &mut after)?
        {
            self.report.secrets.count += 1;
            let name = record
                .as_ref()
                .map_or_else(|_| "a secret".to_owned(), SecretRecord::arn);
            let Ok(saved) = record
                .and_then(|record| SavedSecret::read(self.records, Stored { record, version: 0 }))
            else {
                self.add_fault(format!("{name} cannot be read"));
                continue;
            };
            for (version, value) in &saved.values {
                let (region, context) = (&saved.record.region, context(&name, &value.version_id));
                let opens = |key: &[u8]| key.try_into().is_ok_and(|key| open(value, key).is_ok());
                let mut decrypts = None;
                for key in &value.keys {
                    let result = self.decrypts(region, &key.ciphertext, &context, opens);
                    decrypts = decrypts.max(result.await?);
                }
                match decrypts {
                    Some(true) => self.report.secrets.values += 1,
                    Some(false) => {
                        self.add_fault(format!("version {version} of {name} does not decrypt"))
                    }
                    None => self.report.secrets.unchecked += 1,
                }
            }
        }
        Ok(())
    }

    pub(super) async fn parameters(&mut self) -> Result<(), Failure> {
        let (records, mut after) = (self.records, None);
        while let Some(record) =
            records.read_next::<ParameterRecord>(PARAMETERS, &[], &mut after)?
        {
            self.report.parameters.count += 1;
            let arn = record
                .as_ref()
                .map_or_else(|_| "a parameter".to_owned(), |record| record.name.arn());
            let Ok(saved) = record.and_then(|record| SavedParameter::read(records, record)) else {
                self.add_fault(format!("{arn} cannot be read"));
                continue;
            };
            let (region, context) = (&saved.record.name.region, [(CONTEXT_KEY, arn.as_str())]);
            for (version, _) in saved.encrypted_versions() {
                let (blob, number) = (kms_ciphertext(version), version.number);
                let Ok(blob) = blob else {
                    self.add_fault(format!("version {number} of {arn} cannot be read"));
                    continue;
                };
                let opens = |plaintext: &[u8]| encryption::open(version, plaintext).is_ok();
                match self.decrypts(region, &blob, &context, opens).await? {
                    Some(true) => self.report.parameters.values += 1,
                    Some(false) => {
                        self.add_fault(format!("version {number} of {arn} does not decrypt"))
                    }
                    None => self.report.parameters.unchecked += 1,
                }
            }
        }
        Ok(())
    }

    /// Tests the plaintext with `opens`. Returns `None` if the KMS key cannot be used here.
    async fn decrypts(
        &self,
        region: &Region,
        ciphertext: &[u8],
        context: &[(&str, &str)],
        opens: impl Fn(&[u8]) -> bool,
    ) -> Result<Option<bool>, Failure> {
        let Some(token) = skip_damage(self.token_for(region, ciphertext))?.flatten() else {
            return Ok(None);
        };
        let command = Decrypt {
            token: &token,
            scheme: EncryptionScheme::Symmetric,
            context: &canonical(context.iter().copied()),
            ciphertext,
            recipient: &[],
        };
        match self.client.call(&command).await {
            Ok(opened) => Ok(Some(opens(opened.plaintext.expose()))),
            Err(CallError::Refused(_)) => Ok(Some(false)),
            Err(error) => Err(error.into()),
        }
    }

    fn token_for(&self, region: &Region, ciphertext: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        let Some(material) = material_id(ciphertext) else {
            return Ok(None);
        };
        let Some(owner) = self.records.material_owner(region, material)? else {
            return Ok(None);
        };
        let key = self
            .records
            .key(&owner)?
            .filter(|key| key.state() == KeyState::Enabled && key.record.key_store.is_none());
        Ok(key.and_then(|key| key.material(material)?.token.clone()))
    }
}

//! Decrypts the values of the secrets in a backup, and wipes them at once.

use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::key_process::CallError;
use strongroom_core::storage::records::secrets::{DataKeyRecord, SecretRecord, SecretValueRecord};
use strongroom_core::storage::records::{KeyState, Stored};
use strongroom_hsm_api::ciphertext::material_id;
use strongroom_hsm_api::command::Decrypt;
use strongroom_hsm_api::context::canonical;
use strongroom_hsm_api::scheme::EncryptionScheme;
use strongroom_service_secretsmanager::from_backup::{SavedSecret, context, open};
use strongroom_store::Table;

use super::Check;

/// The secrets of a backup.
#[derive(Default)]
pub struct SecretReport {
    /// The secrets.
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
                let mut decrypts = None;
                for key in &value.keys {
                    decrypts = decrypts.max(self.decrypts(&saved.record, value, key).await?);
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

    /// Returns `None` if the KMS key of `data_key` cannot be used here.
    async fn decrypts(
        &self,
        secret: &SecretRecord,
        value: &SecretValueRecord,
        data_key: &DataKeyRecord,
    ) -> Result<Option<bool>, Failure> {
        let ciphertext = &data_key.ciphertext;
        let Some(token) = skip_damage(self.token_for(secret, ciphertext))?.flatten() else {
            return Ok(None);
        };
        let command = Decrypt {
            token: &token,
            scheme: EncryptionScheme::Symmetric,
            context: &canonical(context(&secret.arn(), &value.version_id).into_iter()),
            ciphertext,
            recipient: &[],
        };
        match self.client.call(&command).await {
            Ok(opened) => {
                let key = opened.plaintext.expose().as_slice().try_into();
                Ok(Some(key.is_ok_and(|key| open(value, key).is_ok())))
            }
            Err(CallError::Refused(_)) => Ok(Some(false)),
            Err(error) => Err(error.into()),
        }
    }

    fn token_for(
        &self,
        secret: &SecretRecord,
        ciphertext: &[u8],
    ) -> Result<Option<Vec<u8>>, Failure> {
        let Some(material) = material_id(ciphertext) else {
            return Ok(None);
        };
        let Some(owner) = self.records.material_owner(&secret.region, material)? else {
            return Ok(None);
        };
        let key = self
            .records
            .key(&owner)?
            .filter(|key| key.state() == KeyState::Enabled && key.record.key_store.is_none());
        Ok(key.and_then(|key| key.material(material)?.token.clone()))
    }
}

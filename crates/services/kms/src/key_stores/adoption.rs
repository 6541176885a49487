//! Makes a KMS key from a key that already exists in a PKCS#11 token. The operator offers the
//! token's key to one account and Region in `strongroom-token`, and `CreateKey` names the offer as
//! its `XksKeyId`.

use strongroom_aws::error::KmsException;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::storage::records::key_stores::TokenKey;
use strongroom_core::storage::records::{KeyRecord, MaterialRecord};
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::command::GetStatus;
use strongroom_key_protocol::slot::split_destroyable;
use strongroom_key_protocol::status::SealKind;
use strongroom_token_api::refusal::Code;
use strongroom_token_api::seal::Wrapped;

use super::token::{Token, TokenError};
use crate::queries::KeyStore;
use crate::records::TokenSettings;

/// Tests the key that is offered as `id`, and adds its material to `record`.
pub(super) async fn adopt(
    core: &Core,
    store: &KeyStore,
    settings: &TokenSettings,
    id: &str,
    record: &mut KeyRecord,
) -> Result<TokenKey, Failure> {
    if core.records.is_external_key_in_use(&store.name, id)? {
        return Err(refuse_with(
            KmsException::XksKeyAlreadyInUse,
            "Another KMS key in this custom key store has adopted this key.",
        ));
    }
    let token = Token::of(core, store, settings).map_err(TokenError::in_store)?;
    // INVARIANT: the caller chooses only `id`, which cannot contain a slash. So the caller cannot
    // name a key that is offered to another account or Region.
    let offer = format!("{}/{}/{id}", store.name.account, store.name.region);
    refuse_sealing_key(core, &token, &offer).await?;
    let key = token
        .adopt_key(&offer)
        .await
        .map_err(TokenError::in_adoption)?;
    if key.spec != record.spec.token() {
        let spec = record.spec.wire().as_str();
        let text = format!(
            "The offered key does not have the KeySpec {spec}. The operator can list its spec with \
             `strongroom-token check --offers-only`."
        );
        return Err(refuse_with(KmsException::XksKeyInvalidConfiguration, text));
    }
    record.materials.push(MaterialRecord {
        token: None,
        ..MaterialRecord::new(core.env.random_bytes(), Vec::new())
    });
    Ok(TokenKey {
        name: key.name,
        public_key: key.public_key,
        offer: Some(id.to_owned()),
    })
}

/// Refuses to adopt the key that protects an unseal slot. The server must check this, because a
/// slot can use any key of the token, and `strongroom-token` does not know the server's slots.
async fn refuse_sealing_key(core: &Core, token: &Token, offer: &str) -> Result<(), Failure> {
    for slot in core.key_process.call(&GetStatus {}).await?.slots.0 {
        if slot.info.kind != SealKind::Pkcs11 {
            continue;
        }
        let stored = slot.info.hardware.as_slice();
        let stored = split_destroyable(stored).map_or(stored, |(_, of_token)| of_token);
        let wrapped = Wrapped::parse(stored)
            .map_err(|_| Cause::Inconsistent("a PKCS#11 slot cannot be read"))?;
        let uri = wrapped.uri().to_string();
        if token
            .is_offered(offer, &uri)
            .await
            .map_err(TokenError::in_adoption)?
        {
            tracing::warn!(
                offer,
                slot = slot.info.name,
                "the key of an unseal slot cannot be adopted"
            );
            return Err(TokenError::Refused(Code::KeyReserved.into()).in_adoption());
        }
    }
    Ok(())
}

//! Encrypts and decrypts under keys in custom key stores. The futures are boxed, so that they do
//! not enlarge the futures of calls that use ordinary keys.

use std::sync::Arc;

use strongroom_audit::Value;
use strongroom_aws::error::KmsException;
use strongroom_aws::kms::CustomKeyStoreIdType;
use strongroom_aws::text;
use strongroom_base::Secret;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse, refuse_with};
use strongroom_core::key_process::CallError;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::MaterialRecord;
use strongroom_core::storage::records::key_stores::{BackingKey, KeyStoreLink};
use strongroom_crypto::cms;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::ciphertext::Maker;
use strongroom_key_protocol::command;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::scheme::EncryptionScheme;
use strongroom_service_cloudhsm::crypto_user::UserError;
use strongroom_token_api::protocol::KeyName;
use strongroom_workers::BoxFuture;

use super::cluster::{self, Cluster};
use super::formats::{ClusterCiphertext, ProxyCiphertext, TokenCiphertext, hashed_aad};
use super::proxy::{ExternalKey, ProxyError};
use super::rules::{find, require_available_in, require_state, store_of};
use super::token::{Token, TokenError};
use crate::cryptography::{await_reply, refusal};
use crate::queries::KeyStore;
use crate::records::{Backend, ConnectionState};

/// A plaintext, or its encryption for a recipient.
type Plaintext = Secret<Vec<u8>>;

/// A key of a connected store, as one call uses it. In its methods, `context` is an encryption
/// context in canonical form, and an empty `recipient` means that the caller receives the
/// plaintext.
pub(crate) struct StoreKey<'k> {
    call: &'k Call<'k>,
    key: &'k Key,
    link: &'k KeyStoreLink,
    material: &'k MaterialRecord,
    store: Arc<KeyStore>,
}

/// The backend that performs the operations of a key.
enum Engine<'e> {
    /// A CloudHSM cluster, with the handle of the HSM key.
    Cluster(Cluster<'e>, u64),
    /// An XKS proxy, with the key's encrypted material, which the key process uses for the inner of
    /// the two encryptions.
    Proxy(ExternalKey<'e>, &'e [u8]),
    /// A PKCS#11 token, with the name of the key in it.
    Token(Arc<Token>, KeyName),
}

impl<'k> StoreKey<'k> {
    /// Returns `None` if the key is in no custom key store. Errors: KMSInvalidStateException.
    pub(crate) fn of(call: &'k Call<'k>, key: &'k Key) -> Result<Option<Self>, Failure> {
        let Some(link) = &key.record.key_store else {
            return Ok(None);
        };
        let store = store_of(call.core, key, link)?;
        require_available_in(key, &store)?;
        let material = key
            .current_material()
            .ok_or(Cause::Inconsistent("a key has no material"))?;
        call.note_material(key, &material.id);
        Ok(Some(Self {
            call,
            key,
            link,
            material,
            store,
        }))
    }

    pub(crate) fn material(&self) -> &'k MaterialRecord {
        self.material
    }

    pub(crate) fn encrypt<'f>(
        &'f self,
        context: &'f [u8],
        plaintext: &'f [u8],
    ) -> BoxFuture<'f, Result<Vec<u8>, Failure>> {
        Box::pin(async move {
            match self.engine("destinationCustomKeyStoreId")? {
                Engine::Cluster(cluster, key) => {
                    self.seal((&cluster, key), Maker::Encrypt, context, plaintext)
                        .await
                }
                Engine::Proxy(external, token) => {
                    let scheme = EncryptionScheme::Symmetric;
                    let command = command::Encrypt {
                        token,
                        scheme,
                        context,
                        plaintext,
                    };
                    let inner = await_reply(self.call.core.key_process.call(&command)).await?;
                    self.wrap(&external, Maker::Encrypt, context, &inner.ciphertext)
                        .await
                }
                Engine::Token(token, key) => {
                    let header = TokenCiphertext::header(Maker::Encrypt, &self.material.id);
                    let output = token
                        .encrypt(key, &hashed_aad(&header, context), plaintext)
                        .await;
                    Ok(TokenCiphertext::write(
                        header,
                        &output.map_err(TokenError::in_use)?,
                    ))
                }
            }
        })
    }

    pub(crate) fn decrypt<'f>(
        &'f self,
        context: &'f [u8],
        blob: &'f [u8],
        recipient: &'f [u8],
    ) -> BoxFuture<'f, Result<Plaintext, Failure>> {
        Box::pin(async move {
            match self.engine("sourceCustomKeyStoreId")? {
                Engine::Cluster(cluster, key) => {
                    address(self.open((&cluster, key), context, blob).await?, recipient)
                }
                Engine::Proxy(external, token) => {
                    let inner = self.unwrap(&external, context, blob).await?;
                    let command = command::Decrypt {
                        token,
                        scheme: EncryptionScheme::Symmetric,
                        context,
                        ciphertext: inner.expose(),
                        recipient,
                    };
                    match self.call.core.key_process.call(&command).await {
                        Ok(opened) => Ok(opened.plaintext),
                        Err(CallError::Refused(Code::CiphertextRefused)) => {
                            Err(ProxyError::Altered.in_use())
                        }
                        Err(error) => Err(refusal(error)),
                    }
                }
                Engine::Token(token, key) => {
                    let TokenCiphertext { header, iv, data } =
                        TokenCiphertext::read(blob).ok_or_else(invalid_ciphertext)?;
                    let plaintext = token
                        .decrypt(key, &hashed_aad(header, context), (iv, data))
                        .await;
                    address(plaintext.map_err(TokenError::in_use)?, recipient)
                }
            }
        })
    }

    /// Returns a new data key and its ciphertext.
    pub(crate) fn generate_data_key<'f>(
        &'f self,
        context: &'f [u8],
        length: u16,
        recipient: &'f [u8],
    ) -> BoxFuture<'f, Result<(Plaintext, Vec<u8>), Failure>> {
        Box::pin(async move {
            match self.engine("destinationCustomKeyStoreId")? {
                Engine::Cluster(cluster, key) => {
                    let plaintext = cluster.generate_random(length).await;
                    let plaintext = plaintext.map_err(|error| self.cluster_failure(error))?;
                    let blob = self
                        .seal((&cluster, key), Maker::DataKey, context, plaintext.expose())
                        .await?;
                    Ok((address(plaintext, recipient)?, blob))
                }
                Engine::Proxy(external, token) => {
                    let command = command::GenerateDataKey {
                        token,
                        context,
                        length,
                        recipient,
                    };
                    let inner = await_reply(self.call.core.key_process.call(&command)).await?;
                    let blob = self
                        .wrap(&external, Maker::DataKey, context, &inner.ciphertext)
                        .await?;
                    Ok((inner.plaintext, blob))
                }
                Engine::Token(token, key) => {
                    let header = TokenCiphertext::header(Maker::DataKey, &self.material.id);
                    let aad = hashed_aad(&header, context);
                    let generated = token.generate_data_key(key, &aad, length).await;
                    let generated = generated.map_err(TokenError::in_use)?;
                    let blob = TokenCiphertext::write(header, &generated.ciphertext);
                    Ok((address(generated.plaintext, recipient)?, blob))
                }
            }
        })
    }

    /// Returns the key's backend, and adds the store's ID to the audit record. For ReEncrypt, which
    /// has two keys, the audit entry has the name `side`, which says whether this is the source or
    /// the destination.
    fn engine(&self, side: &str) -> Result<Engine<'_>, Failure> {
        let (call, store) = (self.call, &*self.store);
        let name = match call.op.name {
            "ReEncrypt" => side,
            _ => "customKeyStoreId",
        };
        call.note_additional(name, Value::Text(store.name.id.clone()));
        match (
            &store.record.backend,
            &self.link.backing_key,
            &self.material.token,
        ) {
            (Backend::Cluster(settings), BackingKey::Handle(key), None) => Ok(Engine::Cluster(
                Cluster::of(call.core, store, settings),
                *key,
            )),
            (Backend::Proxy(settings), BackingKey::External(id), Some(token)) => Ok(Engine::Proxy(
                ExternalKey {
                    call,
                    store,
                    settings,
                    id,
                },
                token,
            )),
            (Backend::Token(settings), BackingKey::Token(object), None) => {
                let token = Token::of(call.core, store, settings).map_err(TokenError::in_use)?;
                Ok(Engine::Token(token, object.name))
            }
            _ => Err(
                Cause::Inconsistent("a key does not fit the type of its custom key store").into(),
            ),
        }
    }

    async fn seal(
        &self,
        (cluster, key): (&Cluster<'_>, u64),
        maker: Maker,
        context: &[u8],
        plaintext: &[u8],
    ) -> Result<Vec<u8>, Failure> {
        let iv = &self.call.core.env.random_bytes();
        let mut blob = ClusterCiphertext::header(maker, &self.material.id, iv);
        let associated = &[blob.as_slice(), context].concat();
        let data = cluster.encrypt(key, iv, associated, plaintext).await;
        blob.extend_from_slice(data.map_err(|error| self.cluster_failure(error))?.expose());
        Ok(blob)
    }

    async fn open(
        &self,
        (cluster, key): (&Cluster<'_>, u64),
        context: &[u8],
        blob: &[u8],
    ) -> Result<Plaintext, Failure> {
        let ClusterCiphertext { header, iv, data } =
            ClusterCiphertext::read(blob).ok_or_else(invalid_ciphertext)?;
        let associated = &[header, context].concat();
        let plaintext = cluster.decrypt(key, iv, associated, data).await;
        plaintext.map_err(|error| self.cluster_failure(error))
    }

    /// Encrypts a ciphertext of the key process again, through the proxy.
    async fn wrap(
        &self,
        external: &ExternalKey<'_>,
        maker: Maker,
        context: &[u8],
        inner: &[u8],
    ) -> Result<Vec<u8>, Failure> {
        let header = ProxyCiphertext::header(maker, &self.material.id, inner);
        let aad = hashed_aad(&header, context);
        let outer = external.encrypt(&self.key.arn, inner, &aad).await;
        Ok(ProxyCiphertext::write(
            header,
            &outer.map_err(ProxyError::in_use)?,
        ))
    }

    // INVARIANT: `blob` must have the proxy's outer encryption. A bare inner ciphertext, as the key
    // process makes it, is never accepted. The proxy sees those, so a copy of one could otherwise
    // be decrypted without the external key.
    async fn unwrap(
        &self,
        external: &ExternalKey<'_>,
        context: &[u8],
        blob: &[u8],
    ) -> Result<Secret<Vec<u8>>, Failure> {
        let ProxyCiphertext {
            header,
            digest,
            outer,
        } = ProxyCiphertext::read(blob).ok_or_else(invalid_ciphertext)?;
        let aad = hashed_aad(header, context);
        let inner = external.decrypt(&self.key.arn, outer, aad).await;
        let inner = inner.map_err(ProxyError::in_use)?;
        match sha256(&[inner.expose()]) == *digest {
            true => Ok(inner),
            false => Err(external.log(ProxyError::Altered).in_use()),
        }
    }

    fn cluster_failure(&self, error: UserError) -> Failure {
        match error {
            UserError::Refused(ErrorCode::EncryptedDataInvalid) => invalid_ciphertext(),
            UserError::Refused(ErrorCode::KeyHandleInvalid) => {
                let text = text::key_missing_from_cluster(&self.key.arn);
                refuse_with(KmsException::KmsInvalidState, text)
            }
            // The failure is transient, and clients retry KeyUnavailableException.
            UserError::Unavailable | UserError::Refused(ErrorCode::DeviceMemory) => {
                cluster::failure(KmsException::KeyUnavailable, error)
            }
            _ => cluster::failure(KmsException::KmsInvalidState, error),
        }
    }
}

/// Generates random bytes in the cluster or token of the caller's store.
pub(crate) fn generate_random<'f>(
    call: &'f Call<'f>,
    id: &'f CustomKeyStoreIdType,
    length: u16,
    recipient: &'f [u8],
) -> BoxFuture<'f, Result<Plaintext, Failure>> {
    Box::pin(async move {
        let store = find(call, id)?;
        let connected = require_state(&store, &[ConnectionState::Connected]);
        let random = match &store.record.backend {
            Backend::Cluster(settings) => {
                connected?;
                let random = Cluster::of(call.core, &store, settings)
                    .generate_random(length)
                    .await;
                random.map_err(|error| {
                    cluster::failure(KmsException::CustomKeyStoreInvalidState, error)
                })
            }
            Backend::Token(settings) => {
                connected?;
                let token = Token::of(call.core, &store, settings).map_err(TokenError::in_store)?;
                token
                    .generate_random(length)
                    .await
                    .map_err(TokenError::in_store)
            }
            Backend::Proxy(_) => {
                let text = text::RANDOM_FROM_EXTERNAL_KEY_STORE;
                Err(refuse_with(KmsException::UnsupportedOperation, text))
            }
        };
        address(random?, recipient)
    })
}

/// Encrypts a plaintext from an HSM or token for the enclave whose public key is `recipient`, as
/// the key process does with its own plaintexts. With an empty `recipient`, it returns the
/// plaintext unchanged.
fn address(plaintext: Plaintext, recipient: &[u8]) -> Result<Plaintext, Failure> {
    if recipient.is_empty() {
        return Ok(plaintext);
    }
    let enveloped = cms::enveloped_for(recipient, plaintext.expose());
    enveloped
        .map(Secret::new)
        .map_err(|_| refuse(KmsException::Validation))
}

fn invalid_ciphertext() -> Failure {
    refuse(KmsException::InvalidCiphertext)
}

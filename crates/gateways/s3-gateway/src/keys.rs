//! Wraps and unwraps content keys for SSE-S3, SSE-KMS and SSE-C. It makes no access decisions:
//! requests are already admitted, and KMS is called with the caller's own permissions.

mod cache;
mod customer;

use std::collections::BTreeMap;
use std::sync::Arc;

use strongroom_aws::s3::admission::{
    Admitted, Bucket, Encryption, GenerateOwnedKey, KmsKey, UnwrapOwnedKey,
};
use strongroom_aws::s3::{Address, Code, Error};
use strongroom_base::{Env, Secret, hex};
use strongroom_crypto::digest::sha256;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use self::cache::KeyCache;
pub(crate) use self::customer::{COPY_SOURCE, CustomerKey, OBJECT};
use crate::object::{ContentKey, Corrupt, Envelope, ObjectName, Wrapped, WrappingKey};
use crate::service::{Service, wrapping_key};

/// The encryption context key that S3 adds.
const ARN_CONTEXT: &str = "aws:s3:arn";

/// Obtains and caches wrapping keys.
pub(crate) struct Keys {
    service: Arc<Service>,
    env: Env,
    /// Keys for new objects, by bucket and, for SSE-KMS, by caller, KMS key and context.
    for_writes: KeyCache<(WrappingKey, Wrapped)>,
    /// Unwrapped keys, by their ciphertext and the bucket (SSE-S3) or caller (SSE-KMS).
    unwrapped: KeyCache<WrappingKey>,
}

/// The credentials with which a request unwraps an object's key.
pub(crate) struct KeyAccess<'o> {
    /// Separates the cache entries of different callers.
    pub(crate) caller: &'o str,
    /// The session for calling KMS on the caller's behalf.
    pub(crate) session: Option<&'o str>,
    /// Whether the service checked the caller's access to the bucket key. If not, KMS must be
    /// called.
    pub(crate) has_key_access: bool,
    /// The bucket that contains the object.
    pub(crate) bucket: &'o Bucket,
    /// The SSE-C key in the request.
    pub(crate) customer: Option<&'o CustomerKey>,
    /// Whether the request arrived over a transport that may carry SSE-KMS content.
    pub(crate) is_secure: bool,
}

impl Keys {
    pub(crate) fn new(service: Arc<Service>, env: Env) -> Self {
        Self {
            for_writes: KeyCache::new(Arc::clone(&env.clock)),
            unwrapped: KeyCache::new(Arc::clone(&env.clock)),
            service,
            env,
        }
    }

    pub(crate) fn evict_expired(&self) {
        self.for_writes.evict_expired();
        self.unwrapped.evict_expired();
    }

    /// Stops wrapping new content keys with `wrapped`, if it is a cached bucket key.
    pub(crate) fn retire_bucket_key(&self, wrapped: &Wrapped) {
        if matches!(
            wrapped,
            Wrapped::Kms {
                is_bucket_key: true,
                ..
            }
        ) {
            self.for_writes.remove_if(|(_, cached)| cached == wrapped);
        }
    }

    /// Generates the content key of a new object.
    pub(crate) fn generate_content_key(&self) -> ContentKey {
        Arc::new(Secret::new(self.env.random_bytes()))
    }

    /// Wraps `content` with the encryption that the service chose at admission.
    pub(crate) async fn seal(
        &self,
        admitted: &Admitted,
        name: ObjectName<'_>,
        customer: Option<&CustomerKey>,
        content: &ContentKey,
    ) -> Result<Envelope, Error> {
        let id = self.env.random_bytes();
        let encryption = admitted.sealing.as_ref();
        let encryption =
            encryption.ok_or_else(|| internal("the admission has no encryption settings"))?;
        let (wrapping, wrapped) = match (encryption, customer) {
            (Encryption::Owned, _) => self.owned_wrapping_key(&admitted.bucket).await?,
            (
                Encryption::Kms {
                    key,
                    key_arn,
                    is_bucket_key,
                },
                _,
            ) => {
                self.kms_wrapping_key(admitted, name, key, key_arn.as_deref(), *is_bucket_key)
                    .await?
            }
            (Encryption::Customer, Some(customer)) => {
                let key_check = customer.key_check(&id);
                (customer.key(), Wrapped::Customer { key_check })
            }
            (Encryption::Customer, None) => return Err(customer::missing()),
        };
        Ok(Envelope::seal(id, name, wrapped, &wrapping, content))
    }

    /// Wraps `key` as for SSE-S3, whatever encryption the request has.
    pub(crate) async fn seal_owned(
        &self,
        bucket: &Bucket,
        name: ObjectName<'_>,
        key: &ContentKey,
    ) -> Result<Envelope, Error> {
        let (wrapping, wrapped) = self.owned_wrapping_key(bucket).await?;
        let id = self.env.random_bytes();
        Ok(Envelope::seal(id, name, wrapped, &wrapping, key))
    }

    async fn owned_wrapping_key(&self, bucket: &Bucket) -> Result<(WrappingKey, Wrapped), Error> {
        let generate = async || {
            let message = GenerateOwnedKey {
                bucket: bucket.id.clone(),
            };
            let generated = self.service.call(&message).await?;
            let sealed = STANDARD.decode(&generated.sealed);
            let sealed = sealed.map_err(|_| internal("the wrapped key is not valid base64"))?;
            Ok((
                wrapping_key(generated.plaintext)?,
                Wrapped::Owned { sealed },
            ))
        };
        let cache_key = format!("owned {}", bucket.id);
        self.for_writes.get_or_load(cache_key, generate).await
    }

    async fn kms_wrapping_key(
        &self,
        admitted: &Admitted,
        name: ObjectName<'_>,
        key: &KmsKey,
        key_arn: Option<&str>,
        is_bucket_key: bool,
    ) -> Result<(WrappingKey, Wrapped), Error> {
        // KMS gets the name as the client wrote it, because policies can test `kms:RequestAlias`.
        let generate = async || match self
            .generate_with_kms(admitted, name, key, is_bucket_key)
            .await?
        {
            (_, Wrapped::Kms { key, .. }) if key_arn.is_some_and(|arn| arn != key) => {
                Err(Error::alias_changed())
            }
            generated => Ok(generated),
        };
        if !is_bucket_key || !admitted.has_key_access {
            return generate().await;
        }
        let caller = &admitted.caller.id;
        let generate = async || {
            let generated = generate().await?;
            // Reading the object back then needs no KMS call. The service still checks the caller's
            // permission on every request.
            if let (plaintext, Wrapped::Kms { ciphertext, .. }) = &generated {
                self.unwrapped.insert(
                    unwrapped_cache_key(caller, ciphertext),
                    Arc::clone(plaintext),
                );
            }
            Ok(generated)
        };
        let (bucket, context) = (&admitted.bucket.id, &key.context);
        let cache_key = format!("{caller} {bucket} {} {key_arn:?} {context:?}", key.id);
        self.for_writes.get_or_load(cache_key, generate).await
    }

    async fn generate_with_kms(
        &self,
        admitted: &Admitted,
        name: ObjectName<'_>,
        key: &KmsKey,
        is_bucket_key: bool,
    ) -> Result<(WrappingKey, Wrapped), Error> {
        let session = admitted.session.as_deref().ok_or_else(sigv4_required)?;
        let generated = self
            .service
            .generate_data_key(session, &key.id, &key.context);
        let generated = generated.await?;
        let mut context = key.context.clone();
        if context.get(ARN_CONTEXT) == Some(&arn(&generated.key, name, is_bucket_key)) {
            context.remove(ARN_CONTEXT);
        }
        let wrapped = Wrapped::Kms {
            key: generated.key,
            ciphertext: generated.ciphertext,
            context,
            is_bucket_key,
        };
        Ok((generated.plaintext, wrapped))
    }

    /// Wraps `content` under `kms_key`. Bypasses the cache, so KMS checks the caller's permission.
    pub(crate) async fn reseal(
        &self,
        admitted: &Admitted,
        name: ObjectName<'_>,
        kms_key: &str,
        is_bucket_key: bool,
        content: &ContentKey,
    ) -> Result<Envelope, Error> {
        let key = default_context(kms_key, name, is_bucket_key);
        let generated = self.generate_with_kms(admitted, name, &key, is_bucket_key);
        let (wrapping, wrapped) = generated.await?;
        let id = self.env.random_bytes();
        Ok(Envelope::seal(id, name, wrapped, &wrapping, content))
    }

    /// Unwraps the content key of an object that the caller is authorized to read.
    pub(crate) async fn open(
        &self,
        access: &KeyAccess<'_>,
        name: ObjectName<'_>,
        envelope: &Envelope,
    ) -> Result<ContentKey, Error> {
        let wrapping = match &envelope.wrapped {
            Wrapped::Customer { key_check } => {
                let customer = access.customer.ok_or_else(customer::missing)?;
                customer.verify(&envelope.id, key_check)?;
                customer.key()
            }
            _ if access.customer.is_some() => return Err(customer::inapplicable()),
            Wrapped::Owned { sealed } => self.open_owned(access.bucket, sealed).await?,
            Wrapped::Kms { .. } => self.open_with_kms(access, name, &envelope.wrapped).await?,
        };
        let content = envelope.open(name, &wrapping);
        content.map_err(|Corrupt| internal("the envelope of an object is damaged"))
    }

    async fn open_owned(&self, bucket: &Bucket, sealed: &[u8]) -> Result<WrappingKey, Error> {
        let open = async || {
            let message = UnwrapOwnedKey {
                bucket: bucket.id.clone(),
                sealed: STANDARD.encode(sealed),
            };
            wrapping_key(self.service.call(&message).await?.plaintext)
        };
        let cache_key = format!("{} {}", bucket.id, hex::encode(&sha256(&[sealed])));
        self.unwrapped.get_or_load(cache_key, open).await
    }

    async fn open_with_kms(
        &self,
        access: &KeyAccess<'_>,
        name: ObjectName<'_>,
        wrapped: &Wrapped,
    ) -> Result<WrappingKey, Error> {
        let Wrapped::Kms {
            key,
            ciphertext,
            is_bucket_key,
            ..
        } = wrapped
        else {
            return Err(internal("the object does not use SSE-KMS"));
        };
        let session = access.session.ok_or_else(sigv4_required)?;
        if !access.is_secure {
            return Err(insecure("AWS KMS managed keys"));
        }
        let context = context(wrapped, name);
        let open = || self.service.decrypt(session, key, ciphertext, &context);
        match *is_bucket_key && access.has_key_access {
            true => {
                let cache_key = unwrapped_cache_key(access.caller, ciphertext);
                self.unwrapped.get_or_load(cache_key, open).await
            }
            false => open().await,
        }
    }
}

/// Returns `kms_key` with only the encryption context that S3 adds.
pub(crate) fn default_context(kms_key: &str, name: ObjectName<'_>, is_bucket_key: bool) -> KmsKey {
    KmsKey {
        id: kms_key.to_owned(),
        context: [(ARN_CONTEXT.to_owned(), arn(kms_key, name, is_bucket_key))].into(),
    }
}

/// Returns the cache key for a wrapping key that KMS decrypted for `caller`.
fn unwrapped_cache_key(caller: &str, ciphertext: &[u8]) -> String {
    format!("{caller} {}", hex::encode(&sha256(&[ciphertext])))
}

/// Returns the KMS key and full encryption context of an SSE-KMS object.
pub(crate) fn kms_key(wrapped: &Wrapped, name: ObjectName<'_>) -> Option<KmsKey> {
    match wrapped {
        Wrapped::Kms { key, .. } => Some(KmsKey {
            id: key.clone(),
            context: context(wrapped, name),
        }),
        Wrapped::Owned { .. } | Wrapped::Customer { .. } => None,
    }
}

fn context(wrapped: &Wrapped, name: ObjectName<'_>) -> BTreeMap<String, String> {
    let Wrapped::Kms {
        key,
        context,
        is_bucket_key,
        ..
    } = wrapped
    else {
        return BTreeMap::new();
    };
    let mut context = context.clone();
    let added = context.entry(ARN_CONTEXT.to_owned());
    added.or_insert_with(|| arn(key, name, *is_bucket_key));
    context
}

/// Returns the ARN for the encryption context: the object's, or the bucket's for a bucket key. The
/// partition is that of the KMS key.
fn arn(kms_key: &str, name: ObjectName<'_>, is_bucket_key: bool) -> String {
    let address = Address {
        bucket: Some(name.bucket.to_owned()),
        key: (!is_bucket_key).then(|| name.key.to_owned()),
    };
    address.arn(kms_key.split(':').nth(1).unwrap_or("aws"))
}

/// KMS is called only for requests signed with Signature Version 4.
fn sigv4_required() -> Error {
    Error::new(
        Code::InvalidArgument,
        "Requests specifying Server Side Encryption with AWS KMS managed keys require AWS Signature Version 4.",
    )
    .with("ArgumentName", "Authorization")
    .with("ArgumentValue", "null")
}

fn insecure(keys: &str) -> Error {
    let text = format!(
        "Requests specifying Server Side Encryption with {keys} must be made over a secure connection."
    );
    Error::new(Code::InvalidArgument, text)
}

fn internal(reason: &str) -> Error {
    tracing::error!(reason, "cannot obtain an object's key");
    Code::InternalError.into()
}

//! Encrypts the files of a trail that has a KMS key. If the key is unusable, delivery fails and is
//! retried; it never falls back to plaintext.

use strongroom_core::failure::{Cause, Failure};
use strongroom_core::unsealed::Core;
use strongroom_envelope::{Draft, EncryptedDataKey, Suite};

use super::progress::blocking;
use super::sink::{Object, Sink, SinkError, SseKms};
use crate::dependents::used_key;
use crate::encryption::{context, generate_data_key};
use crate::name::TrailName;
use crate::records::TrailRecord;

/// The provider ID of KMS keyrings in the AWS Encryption SDK.
const PROVIDER: &str = "aws-kms";

/// Returns `object` as `sink` must receive it: marked for SSE-KMS, or, for a sink that cannot
/// encrypt, as a message of the AWS Encryption SDK.
pub(super) async fn apply(
    core: &Core,
    trail: &TrailRecord,
    sink: &dyn Sink,
    mut object: Object,
) -> Result<Object, SinkError> {
    let Some(key_arn) = &trail.kms_key else {
        return Ok(object);
    };
    let context = context(trail, &object.key);
    // SSE-KMS needs this call too: all accounts share the sink's credentials, so the key policy
    // must also allow this particular trail.
    let generated = generate_data_key(core, trail, key_arn, &context).await;
    let key = generated.map_err(|failure| kms_error(&failure))?;
    used_key(trail, &key.key_arn).remember(core).await;
    if sink.supports_sse_kms() {
        object.sse_kms = Some(SseKms {
            key_arn: key.key_arn,
            trail_arn: TrailName::of(trail).arn(),
        });
        return Ok(object);
    }
    let env = core.env.clone();
    let sealed = blocking(move || {
        let keys = vec![EncryptedDataKey {
            provider_id: PROVIDER.to_owned(),
            provider_info: key.key_arn.into_bytes(),
            ciphertext: key.ciphertext,
        }];
        let (mut input, mut output) = (&*object.body, Vec::new());
        // Digests prove the origin of the files, so the message needs no signature.
        let draft = Draft::new(Suite::Committed, context).ok()?;
        draft
            .seal(&*env.random, &key.plaintext, keys, &mut input, &mut output)
            .ok()?;
        object.body = output.into();
        Some(object)
    });
    let sealed = sealed.await;
    let sealed =
        sealed.and_then(|sealed| sealed.ok_or(Cause::Encoding("the encrypted file").into()));
    sealed.map_err(|failure| {
        tracing::error!(%failure, "a trail's file cannot be encrypted");
        SinkError::new("InternalError")
    })
}

/// Names a KMS error as S3 does, for example `KMS.DisabledException`.
fn kms_error(failure: &Failure) -> SinkError {
    SinkError::new(&format!("KMS.{}", failure.refusal().exception.name()))
}

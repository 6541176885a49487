//! Decodes a request, runs it on the token, and encodes the reply.

use std::cell::Cell;

use strongroom_key_protocol::wire::{List, decode};
use strongroom_token_api::protocol::{
    AdoptKey, Check, Command, DataKey, Decrypt, Describe, Description, DestroyKey, Encrypt,
    GenerateDataKey, GenerateKey, GenerateRandom, HasKey, IsOffered, KeyName, Resume, Sealed, Sign,
    TryWrap, Unwrap, Wrap, append_reply,
};
use strongroom_token_api::refusal::{Code, Refusal};
use strongroom_token_api::uri::Uri;

use crate::kms_keys::{self, with_key};
use crate::sealing::Attendance::{Attended, Unattended};
use crate::token::Token;
use crate::{gcm, objects, offers, sealing, signing};

/// Appends the reply to `request`. Returns the name of the KMS key that it generated, if any.
pub(crate) fn execute(token: &Token, request: &[u8], out: &mut Vec<u8>) -> Option<KeyName> {
    let (number, body) = request.split_first().unwrap_or((&0, &[]));
    let mut generated = None;
    match *number {
        Wrap::NUMBER => answer(body, out, |command| wrap(token, &command)),
        Unwrap::NUMBER => answer(body, out, |command: Unwrap<'_>| {
            let (uri, sealed) = (parse_uri(command.uri)?, &command.sealed);
            if !command.pin.is_empty() {
                return token.run_with_pin(command.pin, |context| {
                    sealing::unwrap(context, &uri, Attended, sealed)
                });
            }
            token.check()?;
            token.run(|context| sealing::unwrap(context, &uri, Unattended, sealed))
        }),
        Check::NUMBER => answer(body, out, |Check {}| token.check()),
        Resume::NUMBER => answer(body, out, |Resume {}| token.resume()),
        GenerateKey::NUMBER => answer(body, out, |command: GenerateKey<'_>| {
            let public_key = generate(token, &command)?;
            generated = Some(command.key);
            Ok(public_key)
        }),
        DestroyKey::NUMBER => answer(body, out, |DestroyKey { key }| {
            token.run(|context| kms_keys::destroy(context, &key))
        }),
        HasKey::NUMBER => answer(body, out, |HasKey { key }| {
            token.run(|context| kms_keys::exists(context, &key))
        }),
        Encrypt::NUMBER => answer(body, out, |command: Encrypt<'_>| {
            token.run(|context| {
                kms_keys::require_length(command.plaintext.len())?;
                with_key(context, &command.key, |key| {
                    gcm::encrypt(context, key, command.aad, command.plaintext)
                })
            })
        }),
        Decrypt::NUMBER => answer(body, out, |command: Decrypt<'_>| {
            // Even if a sealing key is offered by mistake, only `Unwrap` opens its slots.
            if command.aad == sealing::AAD {
                return Err(Code::BadRequest.into());
            }
            token.run(|context| {
                with_key(context, &command.key, |key| {
                    gcm::decrypt(context, key, command.aad, (command.iv, command.data))
                })
            })
        }),
        GenerateDataKey::NUMBER => answer(body, out, |command: GenerateDataKey<'_>| {
            token.run(|context| {
                let plaintext = kms_keys::generate_random(context, command.length)?;
                let ciphertext = with_key(context, &command.key, |key| {
                    gcm::encrypt(context, key, command.aad, plaintext.expose())
                })?;
                Ok(DataKey {
                    plaintext,
                    ciphertext,
                })
            })
        }),
        GenerateRandom::NUMBER => answer(body, out, |GenerateRandom { length }| {
            token.run(|context| kms_keys::generate_random(context, length))
        }),
        Sign::NUMBER => answer(body, out, |command: Sign<'_>| {
            token.run(|context| {
                with_key(context, &command.key, |key| {
                    signing::sign(context, key, command.scheme, command.digest)
                })
            })
        }),
        AdoptKey::NUMBER => answer(body, out, |AdoptKey { offer }| {
            token.run(|context| offers::adopt(context, offer))
        }),
        IsOffered::NUMBER => answer(body, out, |IsOffered { offer, uri }| {
            let uri = parse_uri(uri)?;
            token.run(|context| offers::is_offered(context, offer, &uri))
        }),
        TryWrap::NUMBER => answer(body, out, |TryWrap {}| {
            let id = sealing::random_id();
            let mechanism = token.run_generation(|context| sealing::try_wrap(context, &id));
            token.run(|context| objects::destroy(context, &id))?;
            mechanism
        }),
        Describe::NUMBER => answer(body, out, |Describe {}| {
            token.check()?;
            token.run(|context| {
                Ok(Description {
                    token: context.login.description.to_string(),
                    allows_wrapped_export: context.settings.allows_wrapped_export,
                    offers: List(context.settings.offers.keys().cloned().collect()),
                })
            })
        }),
        _ => append_reply(out, &Err::<(), _>(Code::BadRequest.into())),
    }
    generated
}

/// Destroys a new key that its client will never record.
pub(crate) fn discard(token: &Token, key: &KeyName) {
    if let Err(refusal) = token.run(|context| kms_keys::destroy(context, key)) {
        tracing::warn!("an unused KMS key may stay in the token: {refusal}");
    }
}

fn answer<'a, C: Command<'a>>(
    body: &'a [u8],
    out: &mut Vec<u8>,
    run: impl FnOnce(C) -> Result<C::Reply, Refusal>,
) {
    let command = decode(body).map_err(|_| Code::BadRequest.into());
    append_reply(out, &command.and_then(run));
}

fn generate(token: &Token, command: &GenerateKey<'_>) -> Result<Vec<u8>, Refusal> {
    let has_begun = Cell::new(false);
    let result = token.run_generation(|context| kms_keys::generate(context, command, &has_begun));
    // The token may have generated the key before it failed.
    if has_begun.get()
        && result
            .as_ref()
            .is_err_and(|refusal| refusal.code.is_transient())
    {
        discard(token, &command.key);
    }
    result
}

fn wrap(token: &Token, command: &Wrap<'_>) -> Result<Sealed, Refusal> {
    let uri = parse_uri(command.uri)?;
    let secret = command.secret.try_into().map_err(|_| Code::BadRequest)?;
    match command.pin {
        [] => token.run_generation(|context| sealing::wrap(context, &uri, Unattended, secret)),
        pin => token.run_with_pin(pin, |context| {
            sealing::wrap(context, &uri, Attended, secret)
        }),
    }
}

fn parse_uri(bytes: &[u8]) -> Result<Uri, Refusal> {
    let text = str::from_utf8(bytes).map_err(|_| Code::BadRequest)?;
    Uri::of_key(text).map_err(|error| Code::BadRequest.because(error))
}

//! GenerateRandom.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{GenerateRandomRequest, GenerateRandomResponse, NumberOfBytesType};
use strongroom_aws::text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_key_protocol::command;

use super::cryptography::await_reply;
use super::key_stores;
use super::recipient::{self, Audience};

/// KMS API, GenerateRandom.
pub(super) struct GenerateRandom;

impl Operation for GenerateRandom {
    type Input = GenerateRandomRequest;
    type Output = GenerateRandomResponse;

    fn check(input: &GenerateRandomRequest) -> Result<(), Refusal> {
        if input.number_of_bytes.is_none() {
            return Err(Refusal::new(
                KmsException::Validation,
                text::NUMBER_OF_BYTES_REQUIRED,
            ));
        }
        recipient::check(input.recipient.as_ref())
    }

    fn targets(_: &GenerateRandomRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.recipient(input.recipient.as_ref());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GenerateRandomResponse, Failure> {
        let input = request.input();
        let audience = Audience::of(request.call(), input.recipient.as_ref())?;
        let length = input
            .number_of_bytes
            .map_or(0, |NumberOfBytesType(length)| length);
        let (length, recipient) = (u16::try_from(length).unwrap_or(0), audience.key());
        let random = match &input.custom_key_store_id {
            Some(id) => key_stores::generate_random(request.call(), id, length, recipient).await?,
            None => {
                let command = command::GenerateRandom { length, recipient };
                await_reply(request.core().key_process.call(&command))
                    .await?
                    .plaintext
            }
        };
        let shown = audience.show(random);
        Ok(GenerateRandomResponse {
            plaintext: shown.plaintext,
            ciphertext_for_recipient: shown.for_recipient,
        })
    }
}

//! Signatures over the audit log. Two rules keep a compromised service from rewriting the log: no
//! other command signs with the audit keys, and a checkpoint is signed only for a later position in
//! the log than the last checkpoint.

use strongroom_crypto::signature::{Hash, Input, RsaPadding};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::checkpoint::Checkpoint;
use strongroom_key_protocol::command as api;
use strongroom_key_protocol::key::Usage;

use super::signing::{check_message, refused};
use crate::engine::checkpoints::Position;
use crate::engine::key::Form;
use crate::engine::{KeyEngine, Outcome};

impl KeyEngine {
    pub(in crate::engine) fn sign_checkpoint(
        &self,
        command: api::SignCheckpoint<'_>,
    ) -> Outcome<api::SignedCheckpoint> {
        let key = self.usable_key(command.token, Usage::SignAudit)?;
        let Form::Ed25519(pair) = &key.form else {
            return Err(Code::UsageRefused);
        };
        self.checkpoints.advance(Position {
            writer: command.writer,
            sequence: command.sequence,
        })?;
        let checkpoint = Checkpoint {
            writer: command.writer,
            boot: self.checkpoints.boot(),
            time: u64::try_from(self.clock.now().0).unwrap_or(0),
            sequence: command.sequence,
            link: command.link,
        };
        Ok(api::SignedCheckpoint {
            boot: checkpoint.boot,
            time: checkpoint.time,
            signature: pair.sign(&checkpoint.signed_bytes()).to_vec(),
        })
    }

    pub(in crate::engine) fn sign_digest(
        &self,
        command: api::SignDigest<'_>,
    ) -> Outcome<api::Signature> {
        check_message(command.message)?;
        let key = self.usable_key(command.token, Usage::SignAudit)?;
        let Form::RsaSigning(pair) = &key.form else {
            return Err(Code::UsageRefused);
        };
        let input = Input::Message(command.message);
        let signature = pair
            .sign(RsaPadding::Pkcs1, Hash::Sha256, input)
            .map_err(refused)?;
        Ok(api::Signature { signature })
    }
}

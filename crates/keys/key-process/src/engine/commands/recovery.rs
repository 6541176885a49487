//! Brings keys back from a backup, whose domain keys may have been retired since.

use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{RecoverKeys, RecoveredKeys};
use strongroom_key_protocol::key::State;
use strongroom_key_protocol::wire::{List, decode};

use crate::engine::{KeyEngine, Outcome, owned_by_caller, token};
use crate::keys::seal::Seal;
use crate::proof::Subject;

impl KeyEngine {
    // INVARIANT: only the secret in the operator's proof opens the backup's seal, never a slot key
    // that this process remembers. The domain keys in that seal decrypt only the keys that the
    // proof covers. Otherwise the service could undo RetireEpoch: it could use an old seal to
    // decrypt keys under a retired domain key.
    pub(in crate::engine) fn recover_keys(&self, command: RecoverKeys) -> Outcome<RecoveredKeys> {
        let RecoverKeys { keys, proof } = command;
        let (slot, backup) = self.with_memory(|memory| {
            let authority = self.authorize(&proof, Subject::Backup(&keys), memory)?;
            let List(secrets) =
                decode(authority.new_secret.expose()).map_err(|_| Code::Malformed)?;
            let seal = Seal::parse(&keys.seal)?;
            let backup = seal.open(|_, kind| !kind.is_hardware(), &secrets, memory)?;
            Ok::<_, Code>((authority.unsealed.slot, backup.contents.domain))
        })?;
        let opened = self.open()?;
        if !backup.root().matches(opened.domain.root().expose()) {
            return Err(Code::ForeignSeal);
        }
        let mut recovered = Vec::with_capacity(keys.tokens.0.len());
        for old in &keys.tokens.0 {
            let (header, material) = token::unwrap(&backup, old)?;
            let mut attributes = owned_by_caller(header.attributes)?;
            attributes.state = State::Disabled;
            recovered.push(self.new_key(&opened.domain, &attributes, &material));
        }
        Ok(RecoveredKeys {
            slot,
            keys: List(recovered),
        })
    }
}

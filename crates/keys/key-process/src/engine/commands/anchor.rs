//! The anchor commands. The store is compared with its anchor before any command that uses a key
//! runs. After that, every commit obtains a *statement*: an authenticated record of the store's new
//! state. A store that does not match its anchor gets a statement only if an operator accepts it.

use strongroom_key_protocol::Code;
use strongroom_key_protocol::command as api;
use strongroom_key_protocol::command::Fit;

use crate::engine::anchor::Verified;
use crate::engine::{KeyEngine, Outcome};
use crate::keys::seal::Seal;

impl KeyEngine {
    pub(in crate::engine) fn advance_anchor(
        &self,
        command: api::AdvanceAnchor,
    ) -> Outcome<api::Anchored> {
        let opened = self.open()?;
        let seal = self.control().seal.as_deref().map_or(0, Seal::version);
        let position = self.anchor.advance(command.base, command.root, seal)?;
        Ok(api::Anchored {
            statement: opened.statement_signer.sign(position),
        })
    }

    pub(in crate::engine) fn check_anchor(
        &self,
        command: api::CheckAnchor<'_>,
    ) -> Outcome<api::Checked> {
        let opened = self.unsealed()?;
        let genuine = opened.statement_signer.verify(&command.found);
        let fit = self.compare(&genuine)?;
        let position = genuine.position().filter(|_| fit == Fit::Fits);
        Ok(api::Checked {
            fit,
            statement: position
                .map_or_else(Vec::new, |position| opened.statement_signer.sign(position)),
        })
    }

    pub(in crate::engine) fn accept_anchor(
        &self,
        command: api::AcceptAnchor<'_>,
    ) -> Outcome<api::Anchored> {
        let opened = self.unsealed()?;
        let genuine = opened.statement_signer.verify(&command.found);
        let fits = self.compare(&genuine)? == Fit::Fits;
        if fits || genuine.store_sequence() != command.sequence {
            return Err(Code::AnchorRefused);
        }
        let seal = self.control().seal.as_deref().map_or(0, Seal::version);
        let position = self.anchor.accept(&genuine, seal)?;
        Ok(api::Anchored {
            statement: opened.statement_signer.sign(position),
        })
    }

    fn compare(&self, genuine: &Verified) -> Outcome<Fit> {
        let control = self.control();
        let seal = control.seal.as_ref().ok_or(Code::Sealed)?;
        Ok(self.anchor.compare(genuine, seal.version()))
    }
}

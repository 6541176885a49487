//! Tracks which session keys are related to no token key by copying or derivation. Only those are
//! wrapped without an audit event of their own (docs/design/hsm-uses.md).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::Object;

/// The family of a key: a session key with new material, and all its copies and derivatives. They
/// share a flag, which is cleared when a key outside the family is made from one of them.
///
/// INVARIANT: by default a key has no family, so any other way to create one keeps the audit event.
#[derive(Clone, Default)]
pub(super) struct Lineage(Option<Arc<AtomicBool>>);

impl Object {
    /// Marks a new key whose material the HSM has just generated, or the caller has supplied in
    /// plaintext. An unwrapped key does not qualify, because it may be an exported token key.
    pub(crate) fn with_new_material(self) -> Self {
        let family = self
            .is_session_object()
            .then(|| Arc::new(AtomicBool::new(true)));
        Self {
            lineage: Lineage(family),
            ..self
        }
    }

    /// Marks a new key as a copy or derivative of `sources`. A session key with one source joins
    /// its family. In any other case, the families of the sources stop being transient.
    pub(crate) fn made_from<'s>(self, sources: impl IntoIterator<Item = &'s Self>) -> Self {
        let sources: Vec<_> = sources.into_iter().map(|key| &key.lineage).collect();
        if let [only] = sources.as_slice()
            && self.is_session_object()
        {
            return Self {
                lineage: Lineage::clone(only),
                ..self
            };
        }
        for family in sources.iter().filter_map(|source| source.0.as_ref()) {
            family.store(false, Ordering::SeqCst);
        }
        self
    }

    /// Whether this is a session key with new material whose family has no token key.
    pub(crate) fn is_transient(&self) -> bool {
        let family = self.lineage.0.as_ref();
        family.is_some_and(|family| family.load(Ordering::SeqCst))
    }
}

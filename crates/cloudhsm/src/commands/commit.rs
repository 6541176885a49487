//! Reads and writes of commands. A write takes effect only if the state that it was computed from
//! is still current; otherwise the command runs again.

use std::sync::Arc;

use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::frame::RequestFrame;
use strongroom_hsm_api::wire::{Field, decode};

use super::Visit;
use crate::changes::{Change, Edit, Happened, Undone};
use crate::hsm::Hsm;
use crate::jobs::{Ask, Job, Pace};
use crate::objects::Object;
use crate::read_set::ReadSet;
use crate::records::{OBJECTS_MAX, Record};

/// The most retries of a command. Each one means that a conflicting command succeeded, so this
/// allows for a conflict with every other connection.
const RETRIES_MAX: u16 = 1024;

impl Visit<'_> {
    /// The object of a handle, whether the caller may see it or not: its own session object, or one that lasts.
    pub(super) fn object(&self, handle: u64) -> Option<Arc<Object>> {
        self.application.object(handle).or_else(|| {
            let object = self.open.records().object(handle).cloned()?;
            self.objects_read.borrow_mut().push(Arc::clone(&object));
            Some(object)
        })
    }

    fn read_set(&self, edits: &[Edit]) -> ReadSet {
        let records = self.open.records();
        // Ordinary work with keys depends on no other user, and is not repeated when one changes.
        let depends_on_access = self.is_admin()
            || !self.spent.is_empty()
            || edits.iter().any(Edit::writes_quorum_key)
            || edits.iter().any(|edit| edit.affects_access(&records));
        ReadSet {
            login: self.login.clone(),
            access_revision: depends_on_access.then_some(self.access_revision),
            objects: self.objects_read.take(),
        }
    }
}

impl Hsm {
    /// Commits `edits` and then sends `reply`. After a conflict the command runs again.
    pub(super) fn store<R>(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        mut ask: Ask,
        edits: Vec<Edit>,
        event: Happened,
        reply: R,
    ) where
        R: for<'a> Field<'a> + Send + 'static,
    {
        let (hsm, application) = (Arc::clone(self), Arc::clone(visit.application));
        let (epoch, spent) = (visit.epoch, visit.spent.clone());
        let done = move |outcome: Result<(), Undone>| {
            let Err(undone) = outcome else {
                return ask.guest.answer(ask.id, Ok(reply));
            };
            application.refund(epoch, &spent);
            for handle in ask.provisional.drain(..) {
                application.drop_object(handle);
            }
            match undone {
                Undone::Overtaken => hsm.retry(ask),
                Undone::NotStored => ask.guest.refuse(ask.id, undone.into()),
            }
        };
        visit.open.changes.ask(Change {
            reads: visit.read_set(&edits),
            edits,
            event: Some(event),
            done: Box::new(done),
        });
    }

    /// Queues a command to run again. Running it here could stall the commits of all others.
    fn retry(&self, mut ask: Ask) {
        let (guest, id) = (Arc::clone(&ask.guest), ask.id);
        if ask.tries >= RETRIES_MAX {
            return guest.refuse(id, ErrorCode::TokenResourceExceeded);
        }
        ask.tries += 1;
        let pace = match decode::<RequestFrame<'_>>(ask.frame.expose()) {
            Ok(request) if ask.verifier.is_none() => Pace::of(&request),
            _ => Pace::Now,
        };
        if let Err(refusal) = self.enqueue(pace, Job::Retry(ask)) {
            guest.refuse(id, refusal);
        }
    }

    /// Keeps an object that was worked out from `base`, and answers when it lasts as long as it should.
    pub(super) fn keep_changed<R>(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        event: Happened,
        base: &Arc<Object>,
        changed: Object,
        reply: R,
    ) -> Result<(), ErrorCode>
    where
        R: for<'a> Field<'a> + Send + 'static,
    {
        self.room.check(visit.caller)?;
        if base.is_of_session() {
            match visit.application.replace_object(base, changed) {
                true => ask.guest.answer(ask.id, Ok(reply)),
                false => self.retry(ask),
            }
            return Ok(());
        }
        let records = visit.open.records();
        let edits = vec![Edit::replace(&records, base, Some(changed))];
        drop(records);
        self.store(visit, ask, edits, event, reply);
        Ok(())
    }

    /// Keeps new objects, and answers when they last as long as they should.
    pub(super) fn keep<R>(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        mut ask: Ask,
        operation: &'static str,
        objects: Vec<Object>,
        reply: R,
    ) -> Result<(), ErrorCode>
    where
        R: for<'a> Field<'a> + Send + 'static,
    {
        self.room.check(visit.caller)?;
        let (of_session, lasting): (Vec<_>, Vec<_>) = objects
            .into_iter()
            .map(Arc::new)
            .partition(|object| object.is_of_session());
        if !lasting.is_empty() {
            self.room.check_for_object()?;
            if visit.open.records().object_count() + lasting.len() > OBJECTS_MAX {
                return Err(ErrorCode::DeviceMemory);
            }
        }
        let application = visit.application;
        application.during(visit.epoch, || application.add_objects(&of_session))?;
        let Some(first) = lasting.first().map(|object| object.handle) else {
            ask.guest.answer(ask.id, Ok(reply));
            return Ok(());
        };
        ask.provisional = of_session.iter().map(|object| object.handle).collect();
        let create = |object| Edit::create(Record::Object(object));
        let edits = lasting.into_iter().map(create).collect();
        let event = visit.happened(operation, first);
        self.store(visit, ask, edits, event, reply);
        Ok(())
    }
}

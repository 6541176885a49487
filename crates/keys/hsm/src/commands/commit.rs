//! Reads and writes of commands. A write takes effect only if the state that it was computed from
//! is still current; otherwise the command runs again.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strongroom_key_protocol::application::{REPORT_UNCOPIED, UNCOPIED};
use strongroom_key_protocol::control::{RECORDS_LENGTH_MAX, creates_object};
use strongroom_key_protocol::error::{ErrorCode, SUCCESS};
use strongroom_key_protocol::frame::RequestFrame;
use strongroom_key_protocol::wire::{Field, decode};

use super::RequestContext;
use crate::changes::{AuditEvent, Change, CommitError, Edit};
use crate::hsm::Hsm;
use crate::jobs::{Job, PendingReply, Worker};
use crate::objects::Object;
use crate::read_set::ReadSet;
use crate::records::{OBJECTS_MAX, Record};

/// The maximum number of retries of a command. Each one means that a conflicting command succeeded,
/// so this allows for a conflict with every other connection.
const RETRIES_MAX: u16 = 1024;

impl RequestContext<'_> {
    /// Looks up a token object or one of the application's session objects, without authorization.
    pub(super) fn object(&self, handle: u64) -> Option<Arc<Object>> {
        self.application.object(handle).or_else(|| {
            let object = self.state.records().object(handle).cloned()?;
            self.objects_read.borrow_mut().push(Arc::clone(&object));
            Some(object)
        })
    }

    fn read_set(&self, edits: &[Edit]) -> ReadSet {
        let records = self.state.records();
        // Ordinary key operations depend on no other user, so changes to users do not conflict with
        // them.
        let depends_on_access = self.is_admin()
            || !self.consumed.is_empty()
            || self.is_approved()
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
    pub(super) fn commit<R>(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        edits: Vec<Edit>,
        event: AuditEvent,
        reply: R,
    ) where
        R: for<'a> Field<'a> + Send + 'static,
    {
        // An audit event alone ends no access, whatever else its transaction has.
        let watched = (!edits.is_empty()).then(|| self.watch_copy(&pending));
        debug_assert_eq!(
            edits.iter().any(Edit::creates_object),
            creates_object(event.operation, event.object),
            "the service recognizes key material by its event"
        );
        let event = context.with_details(event, &edits);
        self.submit(context, pending, edits, Some(event), move |pending| {
            let status = watched.map_or(SUCCESS, |status| status());
            pending.connection.reply_success(pending.id, status, &reply);
        });
    }

    /// Records an approved use of a key, and then sends `reply`.
    pub(super) fn commit_use<R>(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        reply: R,
    ) where
        R: for<'a> Field<'a> + Send + 'static,
    {
        self.commit(context, pending, Vec::new(), context.use_event(), reply);
    }

    /// Sends the reply of a command that has created a session object or an operation, after
    /// recording any approval. Other connections can already use the result, so a failure refunds
    /// no token.
    pub(super) fn commit_visible_use<R>(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        reply: R,
    ) where
        R: for<'a> Field<'a> + Send + 'static,
    {
        if !context.is_approved() {
            return pending.connection.reply(pending.id, Ok(reply));
        }
        context.consumed.forfeit();
        self.commit_use(context, pending, reply);
    }

    /// Commits `edits` together with the use of the command's request for approval, if it has one,
    /// and then calls `on_commit`.
    pub(super) fn submit(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        mut pending: PendingReply,
        mut edits: Vec<Edit>,
        event: Option<AuditEvent>,
        on_commit: impl FnOnce(PendingReply) + Send + 'static,
    ) {
        let (hsm, application) = (Arc::clone(self), Arc::clone(context.application));
        let (epoch, consumed) = (context.epoch, context.consumed.clone());
        let done = move |outcome: Result<(), CommitError>| {
            let Err(error) = outcome else {
                return on_commit(pending);
            };
            application.refund(epoch, &consumed);
            for handle in pending.provisional.drain(..) {
                application.destroy_object(handle);
            }
            match error {
                CommitError::Conflict => hsm.retry(pending),
                CommitError::NotStored | CommitError::KeyNameInUse => {
                    pending.connection.reply_error(pending.id, error.into());
                }
            }
        };
        edits.extend(context.take_request_edit());
        context.state.changes.submit(Change {
            reads: context.read_set(&edits),
            edits,
            event,
            done: Box::new(done),
        });
    }

    /// Call this before submitting a change. The result gives the status of its successful reply:
    /// [`UNCOPIED`] if the client asks for that, and the journal has missed a transaction since.
    pub(super) fn watch_copy(
        self: &Arc<Self>,
        pending: &PendingReply,
    ) -> impl FnOnce() -> u16 + Send + use<> {
        let request = decode::<RequestFrame<'_>>(pending.frame.expose());
        let is_asked = request.is_ok_and(|request| request.session == REPORT_UNCOPIED);
        let hsm = Arc::clone(self);
        let before = hsm.uncopied_count.load(Ordering::Relaxed);
        move || match is_asked && hsm.uncopied_count.load(Ordering::Relaxed) != before {
            true => UNCOPIED,
            false => SUCCESS,
        }
    }

    /// Queues a command to run again. Running it on this thread could stall all other commits.
    fn retry(&self, mut pending: PendingReply) {
        let (connection, id) = (Arc::clone(&pending.connection), pending.id);
        if pending.retries >= RETRIES_MAX {
            return connection.reply_error(id, ErrorCode::TokenResourceExceeded);
        }
        pending.retries += 1;
        let worker = match decode::<RequestFrame<'_>>(pending.frame.expose()) {
            Ok(request) if pending.verifier.is_none() => Worker::for_request(&request),
            _ => Worker::Inline,
        };
        if let Err(error) = self.enqueue(worker, Job::Retry(pending)) {
            connection.reply_error(id, error);
        }
    }

    /// Replaces `base` with `changed`. For a token object, the reply waits for the commit.
    pub(super) fn commit_modified<R>(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        event: AuditEvent,
        base: &Arc<Object>,
        changed: Object,
        reply: R,
    ) -> Result<(), ErrorCode>
    where
        R: for<'a> Field<'a> + Send + 'static,
    {
        self.budget.check(context.caller)?;
        if base.is_session_object() {
            match context.application.replace_object(base, changed) {
                true => pending.connection.reply(pending.id, Ok(reply)),
                false => self.retry(pending),
            }
            return Ok(());
        }
        context.check_reservation(&pending, Some(base.owner))?;
        if changed.size() > base.size() {
            self.budget.check_for_object()?;
        }
        let records = context.state.records();
        let edits = vec![Edit::replace(&records, base, Some(changed))];
        drop(records);
        self.commit(context, pending, edits, event, reply);
        Ok(())
    }

    /// Adds new objects. If one is a token object, the reply waits for the commit.
    pub(super) fn commit_new<R>(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        mut pending: PendingReply,
        operation: &'static str,
        objects: Vec<Object>,
        reply: R,
    ) -> Result<(), ErrorCode>
    where
        R: for<'a> Field<'a> + Send + 'static,
    {
        self.budget.check(context.caller)?;
        // Both keys of a pair must fit into one transaction and one reply.
        if objects.iter().map(Object::size).sum::<usize>() > RECORDS_LENGTH_MAX {
            return Err(ErrorCode::DeviceMemory);
        }
        let (session_objects, token_objects): (Vec<_>, Vec<_>) = objects
            .into_iter()
            .map(Arc::new)
            .partition(|object| object.is_session_object());
        if let Some(object) = token_objects.first() {
            context.check_reservation(&pending, Some(object.owner))?;
            self.budget.check_for_object()?;
            if context.state.records().object_count() + token_objects.len() > OBJECTS_MAX {
                return Err(ErrorCode::DeviceMemory);
            }
        }
        let application = context.application;
        application.during(context.epoch, || application.add_objects(&session_objects))?;
        pending.provisional = session_objects.iter().map(|object| object.handle).collect();
        let Some(first) = token_objects.first().map(|object| object.handle) else {
            self.commit_visible_use(context, pending, reply);
            return Ok(());
        };
        let create = |object| Edit::create(Record::Object(object));
        let edits = token_objects.into_iter().map(create).collect();
        let event = context.audit_event(operation, first);
        self.commit(context, pending, edits, event, reply);
        Ok(())
    }
}

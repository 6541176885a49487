//! Commands that manage trust anchors and mTLS enforcement.

use std::sync::Arc;

use strongroom_key_protocol::application::{self as api, Service};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::Field;

use super::RequestContext;
use super::users::{FIRST_ADMIN, require_admin};
use crate::changes::Edit;
use crate::hsm::Hsm;
use crate::jobs::PendingReply;
use crate::records::Record;
use crate::trust_anchors::TrustAnchors;

/// AWS documents only the common prefix of these opcodes.
const STORE_CERTIFICATE: &str = "CN_CERT_AUTH_STORE_CERT";

impl Hsm {
    pub(super) fn list_trust_anchors(
        &self,
        context: &RequestContext<'_>,
        _: &api::ListTrustAnchors,
    ) -> Result<api::TrustAnchors, ErrorCode> {
        Ok(context.state.records().anchors().to_api())
    }

    pub(super) fn add_trust_anchor(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::AddTrustAnchor<'_>,
    ) -> Result<(), ErrorCode> {
        self.change_trust_anchors(context, pending, |anchors| {
            let (changed, number) = anchors.with(command.certificate)?;
            let certificate = command.certificate.to_vec();
            Ok((
                changed,
                api::TrustAnchor {
                    number,
                    certificate,
                },
            ))
        })
    }

    pub(super) fn remove_trust_anchor(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::RemoveTrustAnchor,
    ) -> Result<(), ErrorCode> {
        let certificate = pending.connection.certificate();
        self.change_trust_anchors(context, pending, |anchors| {
            let remaining = anchors.without(command.number)?;
            let (certificate, now) = (certificate.as_deref(), self.clock.now());
            // Expired anchors may occupy every slot that a renewed one could take.
            let is_repair =
                anchors.needs_repair(now) && remaining.admits_for_repair(certificate, now);
            // The admin's own connection proves that some client can still connect.
            if !is_repair && !remaining.admits(certificate, now) {
                return Err(ErrorCode::ActionProhibited);
            }
            Ok((remaining, ()))
        })
    }

    pub(super) fn set_mtls_enforcement(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        command: &api::SetMtlsEnforcement,
    ) -> Result<(), ErrorCode> {
        require_admin(context)?;
        // A custom key store has no client certificate.
        if command.is_required && context.reserved_user().is_some() {
            return Err(ErrorCode::ActionProhibited);
        }
        let anchors = Arc::clone(context.state.records().anchors());
        let is_repair = anchors.needs_repair(self.clock.now()) && !command.is_required;
        // Without a certificate from a current anchor, the admin could not undo the change.
        let is_trusted = pending
            .connection
            .certificate()
            .is_some_and(|certificate| anchors.trusts(&certificate, self.clock.now()));
        if context.user != FIRST_ADMIN || !(is_trusted || is_repair) {
            return Err(ErrorCode::ActionProhibited);
        }
        self.change_trust_anchors(context, pending, |anchors| {
            Ok((anchors.with_enforcement(command.is_required), ()))
        })
    }

    fn change_trust_anchors<R>(
        self: &Arc<Self>,
        context: &RequestContext<'_>,
        pending: PendingReply,
        change: impl FnOnce(&TrustAnchors) -> Result<(TrustAnchors, R), ErrorCode>,
    ) -> Result<(), ErrorCode>
    where
        R: for<'a> Field<'a> + Send + 'static,
    {
        require_admin(context)?;
        let needed = context.state.records().needed_for_mtls();
        context.require_quorum(Service::Cluster, needed)?;
        let records = context.state.records();
        let (changed, reply) = change(records.anchors())?;
        let edits = vec![Edit::put(&records, Record::TrustAnchors(Arc::new(changed)))];
        drop(records);
        self.commit(
            context,
            pending,
            edits,
            context.audit_event(STORE_CERTIFICATE, 0),
            reply,
        );
        Ok(())
    }
}

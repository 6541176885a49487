//! Admins say whose programs may connect.

use std::sync::Arc;

use strongroom_hsm_api::application::{self as api, Service};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::Field;

use super::Visit;
use super::users::{FIRST_ADMIN, require_admin};
use crate::changes::Edit;
use crate::hsm::Hsm;
use crate::jobs::Ask;
use crate::records::Record;
use crate::trust_anchors::Anchors;

/// AWS documents the family of these names, not each.
const CHANGE: &str = "CN_CERT_AUTH_STORE_CERT";

impl Hsm {
    pub(super) fn list_anchors(
        &self,
        visit: &Visit<'_>,
        _: &api::ListTrustAnchors,
    ) -> Result<api::TrustAnchors, ErrorCode> {
        Ok(visit.open.records().anchors().show())
    }

    pub(super) fn add_anchor(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::AddTrustAnchor<'_>,
    ) -> Result<(), ErrorCode> {
        self.change_anchors(visit, ask, |anchors| {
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

    pub(super) fn remove_anchor(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::RemoveTrustAnchor,
    ) -> Result<(), ErrorCode> {
        let certificate = ask.guest.certificate();
        self.change_anchors(visit, ask, |anchors| {
            let remaining = anchors.without(command.number)?;
            // The admin's own connection is the proof that anybody can still connect.
            if !remaining.admit(certificate.as_deref(), self.clock.now()) {
                return Err(ErrorCode::ActionProhibited);
            }
            Ok((remaining, ()))
        })
    }

    pub(super) fn require_certificates(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::SetMtlsEnforcement,
    ) -> Result<(), ErrorCode> {
        require_admin(visit)?;
        let anchors = Arc::clone(visit.open.records().anchors());
        let is_repair = anchors.needs_repair() && !command.is_required;
        // Without a certificate from a current anchor, the admin could not undo the change.
        let is_trusted = ask
            .guest
            .certificate()
            .is_some_and(|shown| anchors.know(&shown, self.clock.now()));
        if visit.user != FIRST_ADMIN || !(is_trusted || is_repair) {
            return Err(ErrorCode::ActionProhibited);
        }
        self.change_anchors(visit, ask, |anchors| {
            Ok((anchors.required(command.is_required), ()))
        })
    }

    fn change_anchors<R>(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        change: impl FnOnce(&Anchors) -> Result<(Anchors, R), ErrorCode>,
    ) -> Result<(), ErrorCode>
    where
        R: for<'a> Field<'a> + Send + 'static,
    {
        require_admin(visit)?;
        visit.require_approval(Service::Cluster)?;
        let records = visit.open.records();
        let (changed, reply) = change(records.anchors())?;
        let edits = vec![Edit::put(&records, Record::Anchors(Arc::new(changed)))];
        drop(records);
        self.store(visit, ask, edits, visit.happened(CHANGE, 0), reply);
        Ok(())
    }
}

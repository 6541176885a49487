//! A record whose parts belong to somebody else: what a call encodes without making copies first.

use strongroom_base::UnixMillis;
use strongroom_base::id::{AccountId, Region};

use super::{
    Identity, IdentityKind, Outcome, Record, RecordError, Resource, Session, Tls, Value,
    third_format,
};

/// The members of [`Record`], borrowed.
#[derive(Clone, Debug)]
pub struct RecordView<'r> {
    /// [`Record::event_id`].
    pub event_id: &'r str,
    /// [`Record::request_id`].
    pub request_id: &'r str,
    /// [`Record::time`].
    pub time: UnixMillis,
    /// [`Record::service`].
    pub service: &'r str,
    /// [`Record::operation`].
    pub operation: &'r str,
    /// [`Record::region`].
    pub region: &'r Region,
    /// [`Record::account`].
    pub account: &'r AccountId,
    /// [`Record::identity`].
    pub identity: IdentityView<'r>,
    /// [`Record::source_address`].
    pub source_address: &'r str,
    /// [`Record::user_agent`].
    pub user_agent: &'r str,
    /// [`Record::tls`].
    pub tls: Option<&'r Tls>,
    /// [`Record::resources`], but for the last one if `alias` is there.
    pub resources: &'r [Resource],
    /// The ARN of a resource behind these, with which no material was used.
    pub alias: Option<&'r str>,
    /// [`Record::parameters`].
    pub parameters: Option<&'r Value>,
    /// [`Record::response`].
    pub response: Option<&'r Value>,
    /// [`Record::additional`].
    pub additional: Option<&'r Value>,
    /// [`Record::details`].
    pub details: Option<&'r Value>,
    /// [`Record::outcome`].
    pub outcome: &'r Outcome,
    /// [`Record::read_only`].
    pub read_only: bool,
}

/// The members of [`Identity`], borrowed.
#[derive(Clone, Copy, Debug)]
pub struct IdentityView<'r> {
    /// [`Identity::kind`].
    pub kind: IdentityKind,
    /// [`Identity::principal_id`].
    pub principal_id: &'r str,
    /// [`Identity::arn`].
    pub arn: &'r str,
    /// [`Identity::access_key_id`].
    pub access_key_id: &'r str,
    /// [`Identity::session`].
    pub session: Option<&'r Session>,
}

impl<'r> RecordView<'r> {
    /// The bytes to store, as of [`Record::encode`].
    ///
    /// # Errors
    /// As of [`Record::encode`].
    pub fn encode(&self) -> Result<Vec<u8>, RecordError> {
        third_format::encode(self)
    }

    /// A record of its own.
    pub fn to_record(&self) -> Record {
        let alias = self.alias.map(Resource::new);
        Record {
            event_id: self.event_id.to_owned(),
            request_id: self.request_id.to_owned(),
            time: self.time,
            service: self.service.to_owned(),
            operation: self.operation.to_owned(),
            region: self.region.clone(),
            account: *self.account,
            identity: Identity {
                kind: self.identity.kind,
                principal_id: self.identity.principal_id.to_owned(),
                arn: self.identity.arn.to_owned(),
                access_key_id: self.identity.access_key_id.to_owned(),
                session: self.identity.session.cloned(),
            },
            source_address: self.source_address.to_owned(),
            user_agent: self.user_agent.to_owned(),
            tls: self.tls.cloned(),
            resources: self.resources.iter().cloned().chain(alias).collect(),
            parameters: self.parameters.cloned(),
            response: self.response.cloned(),
            additional: self.additional.cloned(),
            details: self.details.cloned(),
            outcome: self.outcome.clone(),
            read_only: self.read_only,
        }
    }

    /// The ARN of each resource, and the material that was used with it.
    pub(super) fn resources(&self) -> impl Iterator<Item = (&'r str, Option<&'r [u8; 32]>)> {
        let resources = self.resources.iter();
        let resources = resources.map(|one| (one.arn.as_str(), one.material_id.as_ref()));
        resources.chain(self.alias.map(|arn| (arn, None)))
    }
}

impl Record {
    /// The record, borrowed.
    pub fn view(&self) -> RecordView<'_> {
        RecordView {
            event_id: &self.event_id,
            request_id: &self.request_id,
            time: self.time,
            service: &self.service,
            operation: &self.operation,
            region: &self.region,
            account: &self.account,
            identity: self.identity.view(),
            source_address: &self.source_address,
            user_agent: &self.user_agent,
            tls: self.tls.as_ref(),
            resources: &self.resources,
            alias: None,
            parameters: self.parameters.as_ref(),
            response: self.response.as_ref(),
            additional: self.additional.as_ref(),
            details: self.details.as_ref(),
            outcome: &self.outcome,
            read_only: self.read_only,
        }
    }
}

impl Identity {
    /// The identity, borrowed.
    pub fn view(&self) -> IdentityView<'_> {
        IdentityView {
            kind: self.kind,
            principal_id: &self.principal_id,
            arn: &self.arn,
            access_key_id: &self.access_key_id,
            session: self.session.as_ref(),
        }
    }
}

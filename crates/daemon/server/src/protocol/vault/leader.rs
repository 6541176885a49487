//! Forwards a change to the leader of a cluster, which authenticates, authorizes and audits it
//! again.

use std::pin::pin;

use http::StatusCode;
use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use strongroom_aws::text;
use strongroom_base::id::uuid;
use strongroom_core::nodes::{LinkError, Message};
use strongroom_core::threads::uncopied;
use strongroom_service_vault::{Error, Logins, Response};
use strongroom_store::StoreError;

use super::{answer_open, respond};
use crate::protocol::Request;
use crate::protocol::forwarding::Forward;
use crate::server::Server;

/// A request to the Vault listener, as it arrived.
#[derive(Encode, Decode)]
struct Write(#[n(0)] Forward);

impl Message for Write {
    const KIND: &'static str = "vault-write";
    type Reply = Option<Written>;
}

/// The leader's response.
#[derive(Encode, Decode)]
struct Written {
    #[n(0)]
    status: u16,
    #[n(1)]
    body: ByteVec,
    /// Present if the change has revoked access, and the backup journal has no copy of the
    /// revocation.
    #[n(2)]
    is_uncopied: Option<bool>,
}

/// Registers the handler for changes that other nodes forward.
pub(crate) fn register(server: &Server) {
    server.handle(|server, _, Write(forward): Write| async move {
        let core = server.core()?;
        let request = forward.into_request()?;
        let _lead = core.lead_forwarded_call()?;
        let request_id = uuid(&*server.env.random);
        // The login settings are not needed: a login changes nothing, so no node forwards a login.
        let logins = Logins::default();
        let (result, is_uncopied) =
            uncopied::watch(pin!(answer_open(&core, &logins, &request, &request_id))).await;
        if result.as_ref().is_err_and(Error::is_for_leader) {
            return None;
        }
        let Response { status, body } = respond(&server, &request, result, &request_id);
        Some(Written {
            status: status.as_u16(),
            body: body.into(),
            is_uncopied: is_uncopied.then_some(true),
        })
    });
}

/// Forwards `request` to the leader, and returns the response. The request is sent again only if it
/// is known not to have run.
pub(super) async fn forward(server: &Server, request: &Request) -> Result<Response, Error> {
    let nodes = server.nodes().ok_or(Error::Unavailable(text::NO_LEADER))?;
    match nodes.ask_leader(&Write(Forward::of(request))).await {
        Ok(written) => {
            if written.is_uncopied == Some(true) {
                uncopied::note();
            }
            Ok(Response {
                status: StatusCode::from_u16(written.status).unwrap_or(StatusCode::BAD_GATEWAY),
                body: written.body.into(),
            })
        }
        Err(LinkError::Lost) => Err(Error::Call(StoreError::Uncertain.into())),
        Err(LinkError::NotSent(_)) => Err(Error::Unavailable(text::NO_LEADER)),
    }
}

//! Passes a change to the leader of a cluster, which authenticates, decides and audits it again.

use http::StatusCode;
use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use strongroom_aws::text;
use strongroom_base::id::uuid;
use strongroom_core::nodes::{LinkError, Message};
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
    /// The status and the body.
    type Reply = Option<(u16, ByteVec)>;
}

/// Has `server` answer the changes that other nodes forward.
pub(crate) fn register(server: &Server) {
    server.handle(|server, _, Write(forward): Write| async move {
        let kms = server.kms()?;
        let request = forward.into_request()?;
        let _lead = kms.lead_forwarded_call()?;
        let request_id = uuid(&*server.env.random);
        // A login changes nothing, so no node forwards one.
        let logins = Logins::default();
        let result = answer_open(&kms, &logins, &request, &request_id).await;
        if result.as_ref().is_err_and(Error::is_for_leader) {
            return None;
        }
        let Response { status, body } = respond(&server, &request, result, &request_id);
        Some((status.as_u16(), body.into()))
    });
}

/// Returns the leader's response to `request`, which is sent again only if it is known not to have run.
pub(super) async fn forward(server: &Server, request: &Request) -> Result<Response, Error> {
    let nodes = server.nodes().ok_or(Error::Unavailable(text::NO_LEADER))?;
    match nodes.ask_leader(&Write(Forward::of(request))).await {
        Ok((status, body)) => Ok(Response {
            status: StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_GATEWAY),
            body: body.into(),
        }),
        Err(LinkError::Lost) => Err(Error::Call(StoreError::Uncertain.into())),
        Err(LinkError::NotSent(_)) => Err(Error::Unavailable(text::NO_LEADER)),
    }
}

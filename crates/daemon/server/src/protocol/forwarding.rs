//! Request handling in a cluster. A node answers only while it holds a lease, which shows that its
//! copy of the store was recently current. It forwards the requests that need the leader, and the
//! leader authenticates, authorizes and audits them again.

use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use strongroom_audit::Tls;
use strongroom_aws::text;
use strongroom_base::id::uuid;
use strongroom_core::failure::Failure;
use strongroom_core::nodes::{Lead, LinkError, Message, Nodes};
use strongroom_core::operation::{AuditClass, Op};
use strongroom_core::restriction::Restriction;
use strongroom_core::threads::uncopied;
use strongroom_core::unsealed::Core;
use strongroom_service_cloudhsm as cloudhsm;
use strongroom_store::StoreError;

use super::{
    Channel, Peer, Protocol, Reply, ReplyForm, Request, Unanswered, answer_with, form_of, reply,
    unavailable,
};
use crate::server::Server;

/// The headers that a reply can have besides its content type and its request ID.
const REPLY_HEADERS: [&str; 5] = [
    super::UNCOPIED_HEADER,
    super::cbor::PROTOCOL_HEADER,
    super::DENIAL_HEADER,
    super::query_compatible::HEADER,
    CLOSE.0,
];
/// Makes a client's retry open another connection, which a load balancer gives to another node.
const CLOSE: (&str, &str) = ("connection", "close");

/// A request as it arrived.
#[derive(Encode, Decode)]
pub(super) struct Forward {
    #[n(0)]
    method: String,
    #[n(1)]
    uri: String,
    #[n(2)]
    headers: Vec<(String, ByteVec)>,
    #[n(3)]
    body: ByteVec,
    #[n(4)]
    address: String,
    /// Version, cipher suite and key exchange.
    #[n(5)]
    tls: Option<(String, String, String)>,
    /// The principal of the service on whose socket it arrived.
    #[n(6)]
    service: Option<String>,
}

/// The leader's reply. It omits the content type, which the forwarding node derives from the
/// request.
#[derive(Encode, Decode)]
pub(super) struct Forwarded {
    #[n(0)]
    status: u16,
    #[n(1)]
    headers: Vec<(String, String)>,
    #[n(2)]
    request_id: String,
    #[n(3)]
    body: ByteVec,
}

impl Message for Forward {
    const KIND: &'static str = "request";
    type Reply = Option<Forwarded>;
}

impl Forward {
    pub(super) fn of(request: &Request) -> Self {
        let headers = request.headers.iter();
        let headers = headers.map(|(name, it)| (name.to_string(), it.as_bytes().to_vec().into()));
        let (tls, service) = match &request.peer.channel {
            Channel::Clear => (None, None),
            Channel::Tls(tls) => (Some(Tls::clone(tls)), None),
            Channel::Service(principal) => (None, Some(principal.to_string())),
        };
        Self {
            method: request.method.to_string(),
            uri: request.uri.to_string(),
            headers: headers.collect(),
            body: request.body.to_vec().into(),
            address: request.peer.address.to_string(),
            tls: tls.map(|tls| (tls.version, tls.cipher_suite, tls.key_exchange)),
            service,
        }
    }

    pub(super) fn into_request(self) -> Option<Request> {
        let mut headers = HeaderMap::new();
        for (name, value) in self.headers {
            let name = HeaderName::try_from(name).ok()?;
            headers
                .try_append(name, HeaderValue::from_bytes(&value).ok()?)
                .ok()?;
        }
        let channel = match (self.tls, self.service) {
            (_, Some(principal)) => Channel::Service(principal.into()),
            (Some((version, cipher_suite, key_exchange)), None) => Channel::Tls(Arc::new(Tls {
                version,
                cipher_suite,
                key_exchange,
                host: String::new(),
            })),
            (None, None) => Channel::Clear,
        };
        let address = self.address.parse::<IpAddr>().ok()?;
        Some(Request {
            method: self.method.parse().ok()?,
            uri: self.uri.parse().ok()?,
            headers,
            body: Vec::from(self.body).into(),
            peer: Peer { address, channel },
        })
    }
}

/// Registers the handler for requests that other nodes forward.
pub(crate) fn register(server: &Server) {
    server.handle(|server, _, forward: Forward| async move {
        let core = server.core()?;
        let _lead = core.lead_forwarded_call()?;
        let request_id = uuid(&*server.env.random);
        let request = forward.into_request()?;
        let ((form, answer), is_uncopied) =
            uncopied::watch(pin!(answer_with(Some(&core), &request, &request_id))).await;
        if let Err(Unanswered::ForLeader) = answer {
            return None;
        }
        let reply = reply(&server, &form, answer, request_id).noting_uncopied(is_uncopied);
        let headers = reply.headers.into_iter();
        Some(Forwarded {
            status: reply.status.as_u16(),
            headers: headers.map(|(name, it)| (name.to_owned(), it)).collect(),
            request_id: reply.request_id,
            body: reply.body.into(),
        })
    });
}

/// Returns whether only the leader may run `op`. Any other operation runs where it arrives, and
/// is forwarded only if it turns out to need a commit.
pub(crate) fn is_for_leader(op: &Op) -> bool {
    op.audit == AuditClass::Mutation || *op.service == cloudhsm::SERVICE
}

/// Takes the [`Lead`], the leader's permission to make changes, if `op` needs it. Fails with
/// `ForLeader` if this node cannot take it.
pub(super) fn lead_for(core: &Core, op: &Op) -> Result<Option<Lead>, Unanswered> {
    match core.nodes() {
        Some(nodes) if is_for_leader(op) => match nodes.lead() {
            // While etcd is unavailable, even a read that normally needs the leader runs here.
            // There is no leader then, so no change can be under way that the read would miss.
            None if op.audit == AuditClass::Read && nodes.is_without_store() => Ok(None),
            lead => lead.map(Some).ok_or(Unanswered::ForLeader),
        },
        _ => Ok(None),
    }
}

/// Waits until every other node has the state on which the answer of `op` depends, or has lost its
/// lease.
pub(super) async fn settle(nodes: &Nodes, op: &Op) {
    match op.audit {
        // Wait even if the call changed nothing. It may be the retry of a call whose change has not
        // yet reached all nodes.
        AuditClass::Mutation => nodes.settle().await,
        AuditClass::Issue => nodes.settle_seal().await,
        AuditClass::Read | AuditClass::Cryptographic => {}
    }
}

/// Returns the reply of an unsealed server that may not serve.
pub(super) fn refuse(
    server: &Server,
    restriction: Restriction,
    request: &Request,
    request_id: String,
) -> Reply {
    let answer = Err(unavailable(restriction.client_message()));
    closing(reply(server, &form_of(request), answer, request_id))
}

/// Adds `Connection: close` to `reply`, so that the client does not retry on this connection.
pub(super) fn closing(mut reply: Reply) -> Reply {
    reply.headers.push((CLOSE.0, CLOSE.1.to_owned()));
    reply
}

/// Forwards `request` to the leader. It is sent again only if it is known not to have run.
pub(super) async fn to_leader(
    server: &Server,
    request: &Request,
    form: &ReplyForm,
    request_id: String,
) -> Reply {
    let forwarded = match server.nodes() {
        Some(nodes) => nodes.ask_leader(&Forward::of(request)).await,
        None => Err(LinkError::NotSent(text::SEALED.to_owned())),
    };
    let unanswered = match forwarded {
        Ok(forwarded) => return relay(form, forwarded),
        Err(LinkError::Lost) => Unanswered::Failed(Failure::from(StoreError::Uncertain)),
        Err(LinkError::NotSent(cause)) => {
            tracing::warn!(request_id, cause, "cannot forward a change to the leader");
            unavailable(text::NO_LEADER)
        }
    };
    closing(reply(server, form, Err(unanswered), request_id))
}

fn relay(form: &ReplyForm, forwarded: Forwarded) -> Reply {
    let headers = forwarded.headers.into_iter().filter_map(|(name, value)| {
        Some((REPLY_HEADERS.into_iter().find(|it| *it == name)?, value))
    });
    Reply {
        status: StatusCode::from_u16(forwarded.status).unwrap_or(StatusCode::BAD_GATEWAY),
        content_type: Protocol::content_type(form.protocol, form.service),
        headers: headers.collect(),
        request_id: forwarded.request_id,
        body: forwarded.body.into(),
        is_lost: false,
    }
}

//! Lists, tests and changes the slots of `hsm.seal`. The key process decides every change; this
//! module audits it and makes it durable on all nodes.

use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_audit::{Outcome, Record, Value};
use strongroom_base::hex;
use strongroom_core::audit::server_events;
use strongroom_core::domain::{self, DomainError};
use strongroom_core::failure::Failure;
use strongroom_core::key_process::CallError;
use strongroom_core::nodes::{Message, Nodes};
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{
    ChangeSlots, CheckSeal, GetStatus, MarkSharesTested, OfferShare, OpenSlot, PendingChange,
    SlotsChanged, UnsealOutcome, UnsealProgress,
};
use strongroom_key_protocol::slot::{SECRETS_MAX, SlotChange, is_valid_name};
use strongroom_key_protocol::wire::List;
use strongroom_service_cloudhsm::hsm_hosting::HostContext;
use strongroom_store::Folder;

use crate::custodians::{self, NewCustodian};
use crate::proof::{self, from_hex};
use crate::refusal::Refusal;
use strongroom_server::server::Server;
use strongroom_server::server::health::auto_unseal;

const CHECK_TIMEOUT: Duration = Duration::from_secs(10);
/// A node may have to wait for another KMS, and to hash a passphrase for each slot.
const AUTO_UNSEAL_TIMEOUT: Duration = Duration::from_secs(120);

/// Asks a node whether its key process can open a proposed seal. Versions without slots do not
/// answer, which keeps them from receiving a seal that they cannot read.
#[derive(Encode, Decode)]
struct Check(#[cbor(n(0), with = "minicbor::bytes")] Vec<u8>);

impl Message for Check {
    const KIND: &'static str = "check-seal";
    type Reply = Option<Result<(), String>>;
}

/// Asks a node whether its auto-unseal needs the slot with this name.
#[derive(Encode, Decode)]
struct NeedsSlot(#[n(0)] String);

impl Message for NeedsSlot {
    const KIND: &'static str = "needs-slot";
    type Reply = Option<Result<bool, String>>;
}

pub(super) fn register(server: &Server) {
    server.handle(|server, _, NeedsSlot(name)| async move {
        server.core()?;
        let needs = auto_unseal::needs_slot(&server, &name).await;
        Some(needs.map_err(|error| error.to_string()))
    });
    server.handle(|server, _, Check(seal)| async move {
        let core = server.core()?;
        let checked = core.key_process.call(&CheckSeal { seal: &seal }).await;
        Some(checked.map_err(|error| match error {
            CallError::Refused(Code::NoOpenedSlot) => {
                "it has opened no other slot; run `strongroom slot test` on it first".to_owned()
            }
            error => error.to_string(),
        }))
    });
}

/// Returns a sentence for each node whose next start may stay sealed without the slot `name`.
pub(super) async fn dependents(server: &Server, name: String) -> Result<Vec<String>, Refusal> {
    let core = proof::unsealed(server)?;
    let Some(nodes) = core.nodes() else {
        let needs = auto_unseal::needs_slot(server, &name).await?;
        let cause = needs.then(|| "auto-unseal opens no other slot".to_owned());
        return Ok(Vec::from_iter(cause));
    };
    let (members, message) = (nodes.members(), NeedsSlot(name));
    let mut causes = Vec::new();
    for (id, reply) in nodes
        .ask_each(nodes.present(), &message, AUTO_UNSEAL_TIMEOUT)
        .await
    {
        let cause = match reply {
            // A sealed node prevents the removal itself.
            Ok(None | Some(Ok(false))) => continue,
            Ok(Some(Ok(true))) => "opens no other slot".to_owned(),
            Ok(Some(Err(cause))) => format!("cannot be checked: {cause}"),
            Err(error) => format!("cannot be checked: {error}"),
        };
        let member = members.iter().find(|member| member.id == id);
        let node = member.map_or("", |member| &member.name);
        causes.push(format!("the auto-unseal of node {node} {cause}"));
    }
    Ok(causes)
}

/// Opens the slot `name` in this node's key process. Without `secrets`, the server fetches the
/// secret from its hardware, as it does when it starts.
pub(super) async fn open(server: &Server, name: String, secrets: &[String]) -> Result<(), Refusal> {
    let core = proof::unsealed(server)?;
    if !is_valid_name(&name) || secrets.len() > SECRETS_MAX {
        return Err(Code::Malformed.into());
    }
    let secrets = match secrets {
        [] => fetch_secret(server, &name).await?,
        _ => {
            let decoded: Option<_> = secrets.iter().map(|it| hex::decode(it)).collect();
            decoded.ok_or(Code::Malformed)?
        }
    };
    let command = OpenSlot {
        name,
        secrets: List(secrets),
    };
    let opened = core.key_process.call(&command).await;
    let details = [("slot", command.name.as_str())];
    let recorded = audit(&core, "OpenSlot", &details, opened.err()).await;
    opened?;
    recorded.map_err(|error| Refusal::Refused(error.to_string()))
}

async fn fetch_secret(server: &Server, name: &str) -> Result<Vec<Vec<u8>>, Refusal> {
    let mut status = server.key_process_status().await?;
    let slots = &mut status.slots.0;
    slots.retain(|slot| slot.info.name == name && slot.info.kind.is_hardware());
    let kind = slots.first().ok_or(Code::NoSuchSlot)?.info.kind.name();
    match server.fetch_unseal_secrets(&status).await {
        Ok(secrets) if secrets.is_empty() => Err(Refusal::Refused(format!(
            "the server's configuration has no [seal.{kind}] table; add it and try again, which \
             needs no restart"
        ))),
        fetched => fetched.map_err(Refusal::Refused),
    }
}

/// Gives this node's key process one share of the slot `name`, which enough of them open.
pub(super) async fn submit_share(
    server: &Server,
    name: String,
    secret: &[u8],
) -> Result<UnsealProgress, Refusal> {
    let core = proof::unsealed(server)?;
    if !is_valid_name(&name) {
        return Err(Code::Malformed.into());
    }
    let command = OfferShare { name, secret };
    let offered = match core.key_process.call(&command).await {
        Ok(UnsealProgress {
            outcome: UnsealOutcome::ShareWrong | UnsealOutcome::SecretWrong,
            ..
        }) => Err(CallError::Refused(Code::SecretWrong)),
        offered => offered,
    };
    let error = offered.as_ref().err().copied();
    let share = offered.as_ref().ok().map(|it| it.share.to_string());
    let mut details = vec![("slot", command.name.as_str())];
    details.extend(share.as_deref().map(|share| ("share", share)));
    let recorded = audit(&core, "SubmitShare", &details, error).await;
    let progress = offered?;
    recorded.map_err(Refusal::because)?;
    Ok(progress)
}

/// Marks the slot `name` as tested if enough of its shares have reached the leader's key process,
/// and returns whether it is tested. `secret` is a further share, which another node has received.
pub(super) async fn finish_test(
    server: &Server,
    name: &str,
    secret: Option<&[u8]>,
) -> Result<bool, Refusal> {
    let (_unchanging, _) = server.hold_seal().await.map_err(refusal)?;
    let core = proof::unsealed(server)?;
    if let Some(secret) = secret {
        let name = name.to_owned();
        core.key_process.call(&OfferShare { name, secret }).await?;
    }
    let List(slots) = server.key_process_status().await?.slots;
    let slot = slots.iter().find(|slot| slot.info.name == name);
    let slot = slot.ok_or(Code::NoSuchSlot)?;
    if slot.is_tested || !slot.is_opened {
        return Ok(slot.is_tested);
    }
    let marked = mark_tested(&core, server.folder(), name).await;
    marked.map(|()| true).map_err(refusal)
}

async fn mark_tested(core: &Core, folder: &Folder, name: &str) -> Result<(), DomainError> {
    core.check_room()?;
    let command = MarkSharesTested {
        name: name.to_owned(),
    };
    let pending = domain::propose(core, || core.key_process.call(&command)).await?;
    let details = [("change", "TestSlot"), ("slot", name)];
    publish(core, folder, "TestSlot", &details, name, &pending).await
}

/// Applies a change, on the leader of a cluster. Returns the encrypted shares of a new slot.
pub(super) async fn change(
    server: &Server,
    change: &str,
    proof: &str,
    custodians: &[NewCustodian],
) -> Result<Vec<String>, Refusal> {
    let change = from_hex::<SlotChange>(change).filter(|it| is_valid_name(it.name()));
    let (change, proof) = change.zip(from_hex(proof)).ok_or(Code::Malformed)?;
    let is_removal = matches!(change, SlotChange::Remove(_));
    let applied = apply(server, &ChangeSlots { change, proof }, custodians).await?;
    // Until the journal has a removal, the slot's secret opens a standby and a recovered server.
    if let Some(core) = server.core().filter(|_| is_removal) {
        let copied = core.records.copy_revocation().await;
        copied.map_err(Refusal::failed)?;
    }
    Ok(applied.shares.0.iter().map(|it| hex::encode(it)).collect())
}

fn refusal(error: DomainError) -> Refusal {
    match error {
        DomainError::KeyProcess(CallError::Refused(code)) => code.into(),
        error => Refusal::Uncertain(format!(
            "{error}\n  `strongroom slot list` shows the slots that are in effect"
        )),
    }
}

async fn apply(
    server: &Server,
    command: &ChangeSlots,
    new: &[NewCustodian],
) -> Result<SlotsChanged, Refusal> {
    let (_unchanging, _) = server.hold_seal().await.map_err(refusal)?;
    let core = proof::unsealed(server)?;
    match &command.change {
        SlotChange::Add { slot, .. } => custodians::check_new(&core, slot, new)?,
        _ if !new.is_empty() => return Err(Code::Malformed.into()),
        SlotChange::Remove(name) => {
            let List(slots) = server.key_process_status().await?.slots;
            custodians::check_removal(&core, &slots, name)?;
        }
        SlotChange::MarkTested(_) => {}
    }
    let committed = commit(&core, server.folder(), command, new).await;
    committed.map_err(refusal)
}

/// Audits a change and makes it durable. Nothing else may change the seal meanwhile.
pub(super) async fn commit(
    core: &Core,
    folder: &Folder,
    command: &ChangeSlots,
    new: &[NewCustodian],
) -> Result<SlotsChanged, DomainError> {
    core.check_room()?;
    let operation = match command.change {
        SlotChange::Add { .. } => "AddSlot",
        SlotChange::MarkTested(_) => "TestSlot",
        SlotChange::Remove(_) => "RemoveSlot",
    };
    let mut details = vec![("change", operation), ("slot", command.change.name())];
    if let SlotChange::Add { slot, .. } = &command.change {
        details.push(("kind", slot.kind.name()));
    }
    let changed = match domain::propose(core, || core.key_process.call(command)).await {
        Err(DomainError::KeyProcess(error)) => {
            audit(core, "AuthorizeSlotChange", &details, Some(error)).await?;
            return Err(error.into());
        }
        changed => changed?,
    };
    if let SlotChange::Add { slot, .. } = &command.change {
        let List(slots) = core.key_process.call(&GetStatus {}).await?.slots;
        custodians::assign(core, &slots, &slot.name, new).await?;
    }
    if let SlotChange::Remove(name) = &command.change {
        let List(slots) = core.key_process.call(&GetStatus {}).await?.slots;
        custodians::record_removal(core, &slots, name).await?;
    }
    let (authority, pending) = (&changed.authorized_by, &changed.pending);
    publish(core, folder, operation, &details, authority, pending).await?;
    Ok(changed)
}

/// Audits the change that the slot `authority` has authorized, and puts it into effect on all nodes.
async fn publish(
    core: &Core,
    folder: &Folder,
    operation: &str,
    details: &[(&str, &str)],
    authority: &str,
    pending: &PendingChange,
) -> Result<(), DomainError> {
    let version = pending.version.to_string();
    let further = [("authorizedBy", authority), ("sealVersion", &version)];
    let details = [details, &further[..]].concat();
    // First, so that even a crash leaves no change without a record.
    audit(core, "AuthorizeSlotChange", &details, None).await?;
    if let Some(nodes) = core.nodes() {
        check_on_all_nodes(nodes, &pending.seal).await?;
    }
    let record = record(core, operation, &details)?;
    domain::commit_change(core, folder, pending, &record).await
}

/// The commit that follows refuses if a node is absent.
async fn check_on_all_nodes(nodes: &Arc<Nodes>, seal: &[u8]) -> Result<(), DomainError> {
    let (members, check) = (nodes.members(), Check(seal.to_vec()));
    let mut obstacles = Vec::new();
    for (id, reply) in nodes.ask_each(nodes.present(), &check, CHECK_TIMEOUT).await {
        let cause = match reply {
            Ok(Some(Ok(()))) => continue,
            Ok(Some(Err(cause))) => cause,
            Ok(None) => "it is sealed; unseal it".to_owned(),
            Err(error) => format!("{error}; check that it runs, and has this version"),
        };
        let member = members.iter().find(|member| member.id == id);
        let name = member.map_or("", |member| &member.name);
        obstacles.push(format!("node {name} cannot take the change: {cause}"));
    }
    match obstacles.is_empty() {
        true => Ok(()),
        false => Err(DomainError::Nodes(obstacles.join("\n  "))),
    }
}

fn record(core: &Core, operation: &str, details: &[(&str, &str)]) -> Result<Record, Failure> {
    Ok(Record {
        details: Some(Value::texts(details.iter().copied())),
        ..server_events::of_server(&core.env, operation)?
    })
}

async fn audit(
    core: &Core,
    operation: &str,
    details: &[(&str, &str)],
    error: Option<CallError>,
) -> Result<(), DomainError> {
    let mut record = record(core, operation, details)?;
    if let Some(error) = error {
        let code = match error {
            CallError::Refused(code) => format!("{code:?}"),
            _ => "InternalFailure".to_owned(),
        };
        let message = error.to_string();
        record.outcome = Outcome::Exception { code, message };
    }
    domain::append_audit_record(core, &record).await
}

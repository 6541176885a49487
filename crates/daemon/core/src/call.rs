//! An authenticated call, and the details that it collects for its audit record.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use strongroom_audit::cloudtrail::{DECISION, RESOURCE_ARNS, foreign_bucket_details};
use strongroom_audit::record::RecordView;
use strongroom_audit::{Outcome, Record, RecordError, Resource, Tls, Value};
use strongroom_base::UnixMillis;
use strongroom_base::id::{AccountId, KeyId, Region, uuid};
use strongroom_key_protocol::key::MaterialId;

use crate::audit::recorded;
use crate::failure::Failure;
use crate::identity::oidc::WebIdentity;
use crate::identity::{Caller, Identity};
use crate::keys::chosen::{Chosen, ChosenAccessKey, ChosenKey};
use crate::operation::{Answer, Input, Op};
use crate::protection::{gate, requests};
use crate::storage::key::{Key, KeyName};
use crate::storage::managed_keys::service_endpoint;
use crate::storage::records::decisions::DecisionRecord;
use crate::storage::records::{DenialRecord, GrantId};
use crate::storage::repository::Changes;
use crate::storage_priority::{Overdraft, StoragePriority};
use crate::threads::scope;
use crate::unsealed::{Core, FaultSubject};

mod address;
pub mod identity;

pub use identity::audit_identity;

/// The service principal of KMS, recorded as the source of events in other Regions.
const SELF: &str = "kms.amazonaws.com";

/// The most bytes of ARNs that are recorded under [`RESOURCE_ARNS`]. Without this limit, a long
/// list could make the record's additional data too large, and all of that data would be omitted.
const CONCERNED_BYTES_MAX: usize = 20 * 1024;

/// The network origin of a call.
#[derive(Clone, Debug)]
pub struct Source {
    /// The peer's address.
    pub address: IpAddr,
    /// Its User-Agent header, possibly empty.
    pub user_agent: String,
    /// Whether the transport was confidential, as with TLS or a local service's own socket.
    pub is_secure: bool,
    /// The TLS parameters of the connection, if it used TLS.
    pub tls: Option<Tls>,
    /// The service that sent the request over its own socket, for itself or for the caller.
    pub via: Option<Via>,
    /// Condition keys that come from the HTTP request rather than the operation's input, such as
    /// `aws:referer`. Names are lowercase.
    pub condition_keys: Vec<(&'static str, String)>,
}

impl Source {
    /// Returns the source address for the audit record. For a service, that is its principal name
    /// (CloudTrail User Guide, sourceIPAddress).
    pub fn recorded_address(&self) -> String {
        match &self.via {
            Some(via) => via.principal.clone(),
            None => address::to_text(self.address),
        }
    }
}

/// The attributes that a calling service asserts about a request. External clients cannot set them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Via {
    /// The service's principal, such as `s3.amazonaws.com`.
    pub principal: String,
    /// The resource on whose behalf the service calls.
    pub source_arn: Option<String>,
    /// The account of that resource.
    pub source_account: Option<String>,
}

impl Via {
    /// Returns the service's endpoint in `region` (KMS Developer Guide, "kms:ViaService").
    pub fn endpoint(&self, region: &Region) -> String {
        let service = self.principal.split('.').next().unwrap_or_default();
        service_endpoint(service, region)
    }
}

/// The member of an audit record's additional data that records [`Call::is_part_of_removal`].
pub const PART_OF_REMOVAL: &str = "partOfRemoval";

/// A check that must pass before each commit of a call. See [`Call::precondition`].
pub type Precondition<'p> = dyn Fn() -> Result<(), Failure> + Sync + 'p;

/// An authenticated call.
pub struct Call<'c> {
    /// The state of the unsealed server.
    pub core: &'c Core,
    /// The operation.
    pub op: &'static Op,
    /// The authenticated principal.
    pub caller: Caller,
    /// The Region called.
    pub region: Region,
    /// The x-amzn-RequestId.
    pub request_id: &'c str,
    /// The ID of the call's audit record. It is chosen when the call begins, so that a handler can
    /// use it before the record is written.
    pub event_id: String,
    /// The network origin of the request.
    pub source: Source,
    /// The input.
    pub input: Input<'c>,
    /// Whether changes are discarded instead of committed.
    pub is_dry_run: bool,
    /// Whether the server makes this call as a step of removing a group. That request does not
    /// name the members, so their loss of access is reported.
    pub is_part_of_removal: bool,
    /// A check that replaces the caller's IAM permissions on a user, group or role. It is set only
    /// on the IAM calls that the server makes when an owner shares a resource. No request can set
    /// it.
    pub delegation: Option<&'c (dyn Fn() -> Result<(), Failure> + Sync)>,
    /// A check that runs before each commit. A call that writes back a document that was read and
    /// edited earlier uses it to verify that the stored document is unchanged. If the document
    /// changes after this check, the commit conflicts.
    pub precondition: Option<&'c Precondition<'c>>,
    /// The version of a non-symmetric key that a call on the Vault port uses.
    pub key_version: Option<u32>,
    /// The OIDC audiences that only the Vault port accepts. They are set if the call is a login on
    /// that port.
    pub vault_audiences: Option<&'c [String]>,
    /// The subject of an unsigned request's OIDC token, once the token is verified.
    pub web_identity: OnceLock<Arc<WebIdentity>>,
    /// The time at which the request's MFA code was verified, if it has one.
    pub second_factor: OnceLock<UnixMillis>,
    /// The grants whose tokens the request contains.
    shown_grants: OnceLock<Vec<GrantId>>,
    /// Whether an injected fault drops the response.
    is_answer_lost: AtomicBool,
    /// Preset values for the key or access key that the call creates.
    chosen: OnceLock<Chosen>,
    /// The recordable part of the input, set once the input is decoded.
    parameters: OnceLock<Value>,
    /// The details that the current attempt has collected for the audit record.
    trail: Mutex<Trail>,
}

/// The details of an audit record that are collected while the call runs.
#[derive(Default)]
pub(crate) struct Trail {
    resources: Vec<Resource>,
    names: Vec<KeyName>,
    foreign_bucket_owner: Option<AccountId>,
    foreign_owner: Option<AccountId>,
    alias: Option<String>,
    response: Option<Value>,
    additional: Vec<(String, Value)>,
    committed: bool,
    unseen: bool,
    denial: Option<NotedDenial>,
    rehearsed: Option<Box<Changes>>,
}

/// Why the policies denied a call.
pub struct NotedDenial {
    /// The content of the encoded message in the response.
    pub message: DenialRecord,
    /// The decision for the audit record, if the caller's account may learn it.
    pub decision: Option<DecisionRecord>,
}

impl<'c> Call<'c> {
    /// Creates a call for whose audit record no details are noted yet.
    pub fn new(
        core: &'c Core,
        op: &'static Op,
        caller: Caller,
        region: Region,
        request_id: &'c str,
        source: Source,
        input: Input<'c>,
    ) -> Self {
        let event_id = uuid(&*core.env.random);
        Self {
            core,
            op,
            caller,
            region,
            request_id,
            event_id,
            source,
            input,
            is_dry_run: false,
            is_part_of_removal: false,
            delegation: None,
            precondition: None,
            key_version: None,
            vault_audiences: None,
            web_identity: OnceLock::new(),
            second_factor: OnceLock::new(),
            shown_grants: OnceLock::new(),
            is_answer_lost: AtomicBool::new(false),
            chosen: OnceLock::new(),
            parameters: OnceLock::new(),
            trail: Mutex::default(),
        }
    }

    /// Presets the key or access key that the call creates. Only a development server honours this.
    pub fn choose(&self, chosen: Chosen) {
        if self.core.settings.development.is_some() {
            // A call creates at most one key or access key.
            let _ = self.chosen.set(chosen);
        }
    }

    /// Makes CreateKey use an ID that the server has generated and recorded beforehand.
    pub fn reserve_key_id(&self, id: KeyId) {
        let chosen = ChosenKey::new(id, Vec::new(), None);
        // A call makes one key.
        let _ = self.chosen.set(Chosen::Key(Arc::new(chosen)));
    }

    /// Returns the preset values for the key that the call creates.
    pub fn chosen_key(&self) -> Option<&ChosenKey> {
        match self.chosen.get()? {
            Chosen::Key(chosen) => Some(chosen),
            Chosen::AccessKey(_) => None,
        }
    }

    /// Returns the preset values for the access key that the call creates.
    pub fn chosen_access_key(&self) -> Option<&ChosenAccessKey> {
        match self.chosen.get()? {
            Chosen::AccessKey(chosen) => Some(chosen),
            Chosen::Key(_) => None,
        }
    }

    /// Clears the details noted for the audit record, because a retry of the call may resolve other
    /// keys.
    pub fn begin_attempt(&self) {
        *self.trail() = Trail::default();
    }

    /// Notes the grants whose tokens the request contains.
    pub(crate) fn note_shown_grants(&self, shown: Vec<GrantId>) {
        // Every attempt has the same tokens.
        let _ = self.shown_grants.set(shown);
    }

    /// Returns the grants whose tokens the request contains.
    pub(crate) fn shown_grants(&self) -> &[GrantId] {
        self.shown_grants.get().map_or(&[], Vec::as_slice)
    }

    /// Returns the attributes of the call that a development server's fault injection rules match
    /// on.
    pub(crate) fn fault_subject(&self) -> FaultSubject<'_> {
        FaultSubject {
            core: self.core,
            op: self.op,
            account: self.caller.account,
            callers: [&self.caller.arn, self.caller.principal_arn()],
            keys: self.trail().names.clone(),
            is_answer_lost: AtomicBool::new(false),
        }
    }

    /// Notes whether an injected fault drops the response.
    pub(crate) fn set_answer_lost(&self, is_lost: bool) {
        self.is_answer_lost.store(is_lost, Ordering::Relaxed);
    }

    /// Returns whether an injected fault drops the response.
    pub fn is_answer_lost(&self) -> bool {
        self.is_answer_lost.load(Ordering::Relaxed)
    }

    /// Notes that `key` was resolved.
    pub fn note_key(&self, key: &Key) {
        let mut trail = self.trail();
        if !trail.resources.iter().any(|noted| noted.arn == key.arn) {
            trail.resources.push(Resource::new(&key.arn));
            trail.names.push(key.name.clone());
        }
    }

    /// Passes the names of the resolved keys to `visit`. The call's [`Trail`] is locked meanwhile,
    /// so `visit` would deadlock if it used a method that reads or notes audit details.
    pub fn with_touched_keys(&self, visit: impl FnOnce(&[KeyName])) {
        visit(&self.trail().names);
    }

    /// Returns the other accounts that own a resource of this call.
    pub(crate) fn other_owners(&self) -> Vec<AccountId> {
        let trail = self.trail();
        let owners = trail.names.iter().map(|name| name.account);
        owners
            .filter(|owner| *owner != self.caller.account)
            .chain(trail.foreign_bucket_owner)
            .chain(trail.foreign_owner)
            .collect()
    }

    /// Returns the bare ID of the first resolved key. Related multi-Region keys share that ID.
    pub(crate) fn first_key_id(&self) -> Option<String> {
        let trail = self.trail();
        let (_, id) = trail.resources.first()?.arn.rsplit_once('/')?;
        Some(id.to_owned())
    }

    /// Notes that `material` of `key` was used.
    pub fn note_material(&self, key: &Key, material: &MaterialId) {
        let mut trail = self.trail();
        if let Some(noted) = trail
            .resources
            .iter_mut()
            .find(|noted| noted.arn == key.arn)
        {
            noted.material_id = Some(*material);
        }
    }

    /// Notes the source and destination keys of ReEncrypt, which may be the same key.
    pub fn note_sides(&self, source: Resource, destination: Resource) {
        self.trail().resources = vec![source, destination];
    }

    /// Notes the ARN of the alias that the call is about.
    pub(crate) fn note_alias(&self, arn: String) {
        self.trail().alias = Some(arn);
    }

    /// Notes the ARN of the role or bucket that the call is about.
    pub fn note_resource(&self, arn: String) {
        self.trail().resources = vec![Resource::new(arn)];
    }

    /// Notes the ARN and the owner of another account's resource that the call is about.
    pub(crate) fn note_foreign_resource(&self, arn: String, owner: AccountId) {
        self.note_resource(arn);
        self.trail().foreign_owner = Some(owner);
    }

    /// Notes the owner of the call's bucket, so that its account gets the event too.
    pub(crate) fn note_bucket_owner(&self, owner: AccountId) {
        self.trail().foreign_bucket_owner = (owner != self.caller.account).then_some(owner);
    }

    /// Notes the recordable part of the input.
    pub fn note_parameters(&self, parameters: Value) {
        // An input is decoded once.
        let _ = self.parameters.set(parameters);
    }

    /// Notes the recordable part of the response. Call it before committing, because the commit
    /// includes the audit record.
    pub fn note_response(&self, response: Value) {
        self.trail().response = Some(response);
    }

    /// Adds `value` to the record's additional data under `name`.
    pub fn note_additional(&self, name: &str, value: Value) {
        self.trail().additional.push((name.to_owned(), value));
    }

    /// Lists `arn` under [`RESOURCE_ARNS`] in the audit record. Use it if the call concerns access
    /// to a resource, or a folder of resources, that its parameters do not identify.
    pub fn note_concerned(&self, arn: &str) {
        let (item, mut trail) = (Value::from(arn), self.trail());
        let mut members = trail.additional.iter_mut();
        if let Some((_, Value::List(arns))) = members.find(|(name, _)| name == RESOURCE_ARNS) {
            let bytes: usize = arns.iter().filter_map(Value::as_text).map(str::len).sum();
            if bytes + arn.len() <= CONCERNED_BYTES_MAX && !arns.contains(&item) {
                arns.push(item);
            }
            return;
        }
        let member = (RESOURCE_ARNS.to_owned(), Value::List(vec![item]));
        trail.additional.push(member);
    }

    /// Notes why the call is denied.
    pub fn note_denial(&self, denial: NotedDenial) {
        self.trail().denial = Some(denial);
    }

    /// Removes the noted denial and returns it.
    pub fn take_denial(&self) -> Option<NotedDenial> {
        self.trail().denial.take()
    }

    /// Moves the noted denial of `inner` to this call, so that it explains this call's failure too.
    /// `inner` must be a call on behalf of the same caller.
    pub fn adopt_denial(&self, inner: &Call<'_>) {
        if let Some(denial) = inner.take_denial().filter(|_| !inner.is_unseen()) {
            self.note_denial(denial);
        }
    }

    /// Takes the noted denial and encodes it as a message that only administrators of the caller's
    /// account can decode. Returns `None` if the caller may not learn whether the resource exists.
    pub fn encoded_denial(&self) -> Option<String> {
        let denial = self.take_denial().filter(|_| !self.is_unseen())?;
        self.core.records.encode_denial(denial.message)
    }

    /// Notes that the caller may not learn whether the named resource exists.
    pub(crate) fn note_unseen(&self) {
        self.trail().unseen = true;
    }

    /// Returns whether the caller may not learn whether the named resource exists.
    pub(crate) fn is_unseen(&self) -> bool {
        self.trail().unseen
    }

    /// Commits `changes` atomically with the audit record of this call's success at `time`.
    pub async fn commit(&self, time: UnixMillis, changes: Changes) -> Result<(), Failure> {
        self.commit_guarded(time, changes, async { Ok(()) }).await
    }

    /// As [`Self::commit`], but awaits `guard` and holds its result, such as a lock, during the
    /// commit. `guard` is awaited only after any new key material has been copied to the backup
    /// journal, so that no lock is held during that wait.
    pub(crate) async fn commit_guarded<G>(
        &self,
        time: UnixMillis,
        changes: Changes,
        guard: impl Future<Output = Result<G, Failure>>,
    ) -> Result<(), Failure> {
        if self.is_dry_run {
            self.trail().rehearsed = Some(Box::new(changes));
            return guard.await.map(drop);
        }
        let changes = match gate::examine(self.core, changes)? {
            (changes, None) => changes,
            // Boxed, so that this rare path does not enlarge the future of every change.
            (changes, Some(findings)) => Box::pin(self.use_approval(changes, findings)).await?,
        };
        let changes = match StoragePriority::of(self.op) {
            StoragePriority::Ordinary => changes,
            StoragePriority::Withdrawal | StoragePriority::Cancellation => changes.using_reserve(),
        };
        let record = self.encoded_record(time, &Outcome::Success)?;
        let mut changes = changes.put_outbox(&self.event_id, &record);
        if let Some(watcher) = &self.core.settings.audit_watcher {
            changes = watcher
                .stage(self.core, &record, self.parameters.get(), changes)
                .await;
        }
        let (account, overdraft) = (self.caller.account, Overdraft::of(self.op));
        let changes = self.core.records.charge(account, changes, overdraft)?;
        let changes = self.core.records.copy_key_material(changes).await?;
        let _guard = guard.await?;
        self.precondition.map_or(Ok(()), |check| check())?;
        self.core.records.commit(changes).await?;
        scope::note_commit();
        self.trail().committed = true;
        Ok(())
    }

    /// Looks for the approvers' consent to `changes`, which affect a protected resource. Returns
    /// `changes` with a further write that uses up the approval, so that it allows only one commit.
    /// Errors: AccessDeniedException, which names the approval request that still lacks signatures.
    async fn use_approval(
        &self,
        changes: Changes,
        findings: gate::Findings,
    ) -> Result<Changes, Failure> {
        let attempt = gate::Attempt {
            core: self.core,
            op: self.op,
            caller: &self.caller,
            region: &self.region,
            parameters: self.parameters.get(),
        };
        let approval = gate::approval(attempt, findings).await?;
        let request = &approval.request.record;
        self.note_additional(requests::ID_MEMBER, request.id.as_str().into());
        if !approval.is_complete() {
            return Err(approval.refusal());
        }
        let signers = request.signers.iter().map(|name| name.as_str().into());
        self.note_additional("approvedBy", Value::List(signers.collect()));
        Ok(approval.consume(changes))
    }

    /// Takes the changes that a dry run would have committed, if it had any.
    pub fn take_rehearsed(&self) -> Option<Changes> {
        self.trail().rehearsed.take().map(|changes| *changes)
    }

    /// Returns whether the audit record has been committed with a change.
    pub fn is_committed(&self) -> bool {
        self.trail().committed
    }

    /// Returns whether the call is unauthenticated: anonymous, or with an unverified OIDC token.
    ///
    /// Like a request with a wrong signature, an unauthenticated call leaves no audit record, so
    /// that clients without credentials cannot fill the log.
    pub(crate) fn is_unauthenticated(&self) -> bool {
        match self.caller.identity {
            Identity::Web(_) => self.web_identity.get().is_none(),
            Identity::Anonymous => true,
            _ => false,
        }
    }

    /// Returns the audit record of this call, completed at `time`.
    pub fn record(&self, time: UnixMillis, outcome: Outcome) -> Record {
        self.with_view(time, &outcome, |view| view.to_record())
    }

    /// Encodes the audit record without first copying its fields.
    ///
    /// # Errors
    ///
    /// The same as [`Record::encode`].
    pub(crate) fn encoded_record(
        &self,
        time: UnixMillis,
        outcome: &Outcome,
    ) -> Result<Vec<u8>, RecordError> {
        self.with_view(time, outcome, |view| view.encode())
    }

    /// Passes a borrowed view of this call's audit record to `make`.
    fn with_view<T>(
        &self,
        time: UnixMillis,
        outcome: &Outcome,
        make: impl FnOnce(&RecordView<'_>) -> T,
    ) -> T {
        let trail = self.trail();
        let response = match outcome {
            Outcome::Success => self.recorded_response(&trail),
            Outcome::Exception { .. } => None,
        };
        let copied;
        let identity = match self.recorded_identity_view() {
            Some(identity) => identity,
            None => {
                copied = self.recorded_identity();
                copied.view()
            }
        };
        let mut additional = trail.additional.clone();
        additional.extend(identity::person_member(&self.caller));
        if self.is_part_of_removal {
            additional.push((PART_OF_REMOVAL.to_owned(), Value::Bool(true)));
        }
        if let (Outcome::Exception { code, .. }, Some(denial)) = (outcome, &trail.denial)
            && code.contains("AccessDenied")
            && let Some(text) = denial.decision.as_ref().and_then(DecisionRecord::to_text)
        {
            additional.push((DECISION.to_owned(), text.into()));
        }
        let additional = (!additional.is_empty()).then_some(Value::Object(additional));
        let details = trail.foreign_bucket_owner.map(foreign_bucket_details);
        make(&RecordView {
            event_id: &self.event_id,
            request_id: self.request_id,
            time,
            service: self.op.service.name,
            operation: self.op.name,
            region: &self.region,
            account: &self.caller.account,
            identity,
            source_address: &self.source.recorded_address(),
            user_agent: &self.source.user_agent,
            tls: self.source.tls.as_ref(),
            resources: &trail.resources,
            alias: trail.alias.as_deref(),
            parameters: self.parameters.get(),
            response: response.as_ref(),
            additional: additional.as_ref(),
            details: details.as_ref(),
            outcome,
            read_only: self.op.audit.is_read_only(),
        })
    }

    fn recorded_response(&self, trail: &Trail) -> Option<Value> {
        let key = |resource: &Resource| recorded::key_id(&resource.arn);
        match self.op.answer {
            Answer::Unrecorded => None,
            Answer::FirstKey => trail.resources.first().map(key),
            Answer::LastKey => trail.resources.last().map(key),
            Answer::KeyAsTyped => {
                let typed = self.parameters.get()?.get("keyId")?;
                typed.as_text().map(recorded::key_id)
            }
            Answer::Arn => {
                let resource = trail.resources.first()?;
                Some(Value::texts([("arn", resource.arn.as_str())]))
            }
            Answer::Noted => trail.response.clone(),
        }
    }

    /// Returns a separate audit record for this call's effect on `key` in another Region. It has
    /// `parameters`, and names KMS as its source.
    pub fn record_elsewhere(
        &self,
        time: UnixMillis,
        operation: &str,
        key: &Key,
        parameters: Option<Value>,
    ) -> Record {
        Record {
            event_id: uuid(&*self.core.env.random),
            operation: operation.to_owned(),
            region: key.name.region.clone(),
            source_address: SELF.to_owned(),
            tls: None,
            resources: vec![Resource::new(&key.arn)],
            parameters,
            response: None,
            ..self.record(time, Outcome::Success)
        }
    }

    fn trail(&self) -> MutexGuard<'_, Trail> {
        self.trail.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

//! Requests for approval, each of which approves one exact command. The HSM keeps no pending
//! request: it composes the text again from the command that it executes, and compares. A request
//! therefore works in any login and on any HSM of its cluster, until it is used or expires.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strongroom_approval::{
    Error as RequestError, Field, Fingerprint, LIFETIME, Nonce, Request, RequestFile,
    SIGNATURES_MAX, Signature,
};
use strongroom_base::id::key_reference;
use strongroom_base::{UnixMillis, hex};
use strongroom_key_protocol::application::{
    self as api, Objection, REQUEST_LENGTH_MAX, Refusal, Role,
};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::List;

use super::RequestContext;
use super::description::{Description, Need, words};
use crate::changes::Edit;
use crate::hsm::Hsm;
use crate::objects::Object;
use crate::records::{Record, Records};
use crate::users::User;

const BINDING: &str = "Binding";

/// A request that approves a command.
struct Accepted {
    approvers: BTreeSet<String>,
    /// Records its use. It conflicts with every other use of a request since the check.
    edit: Edit,
}

/// The users who have registered each key that has signed.
type Signers = Vec<Vec<Arc<User>>>;

impl Hsm {
    pub(super) fn new_request(
        &self,
        context: &RequestContext<'_>,
        command: &api::NewRequest<'_>,
    ) -> Result<api::RequestText, ErrorCode> {
        let description = context.describe(command.command, command.body)?;
        if description.needs.is_empty() {
            let text = String::new();
            return Ok(api::RequestText { text });
        }
        let mut nonce = Nonce::default();
        self.random.fill(&mut nonce);
        let now = self.clock.now();
        let generation = context.state.records().used_requests().at(now).generation();
        let expires = now.plus(LIFETIME);
        let fields = context.request_fields(&description, generation, expires, nonce);
        match Request::compose(&fields, expires, nonce) {
            Ok(request) if request.text().len() <= REQUEST_LENGTH_MAX => Ok(api::RequestText {
                text: request.text().to_owned(),
            }),
            _ => Err(ErrorCode::DataLengthRange),
        }
    }

    pub(super) fn submit_request(
        &self,
        context: &RequestContext<'_>,
        command: &api::SubmitRequest<'_>,
    ) -> Result<api::Verdict, ErrorCode> {
        context.user_id()?;
        self.budget.check(context.caller)?;
        let application = context.application;
        application.set_request(None);
        let signatures = &command.signatures.0;
        if command.text.len() > REQUEST_LENGTH_MAX || signatures.len() > SIGNATURES_MAX {
            return Err(ErrorCode::ApprovalInvalid);
        }
        let signatures = signatures.iter().map(|signature| Signature {
            key: Fingerprint(signature.key),
            value: signature.value.to_vec(),
        });
        let file = RequestFile {
            request: Request::parse(&command.text).map_err(|_| ErrorCode::ApprovalInvalid)?,
            signatures: signatures.collect(),
        };
        // This comes first, because the first use may have deleted what the command names.
        let used = context.state.records().used_requests().at(self.clock.now());
        let judged = match used.check(&file.request) {
            Ok(()) => context.judge(&file, &context.describe(command.command, command.body)?),
            Err(objection) => Err(refusal(objection, "")),
        };
        if judged.is_ok() {
            application.during(context.epoch, || {
                application.set_request(Some(file));
                Ok(())
            })?;
        }
        let refusal = List(judged.err().into_iter().collect());
        Ok(api::Verdict { refusal })
    }
}

impl RequestContext<'_> {
    /// Uses the application's request if it approves the running command, which has this `need`.
    pub(super) fn use_request(&self, need: Need) -> bool {
        let Some(file) = self.application.request() else {
            return false;
        };
        // The description states what the approvers were told, and `need` what the command demands.
        let accepted = self.describe(self.frame.command, self.frame.body).ok();
        let accepted = accepted
            .filter(|description| description.needs.contains(&need))
            .and_then(|description| self.judge(&file, &description).ok());
        let Some(Accepted { approvers, edit }) = accepted else {
            return false;
        };
        let nonce = hex::encode(&file.request.nonce());
        let fields = file.request.fields().filter(|(name, _)| *name != BINDING);
        let approved = words::in_one_line(fields.chain([("Nonce", nonce.as_str())]));
        self.note_signed_request(need, approvers, approved, edit);
        true
    }

    /// Returns the lines of the request for a command.
    fn request_fields(
        &self,
        description: &Description,
        generation: u32,
        expires: UnixMillis,
        nonce: Nonce,
    ) -> Vec<Field> {
        let role = match self.is_admin() {
            true => Role::Admin,
            false => Role::CryptoUser,
        };
        let mut fields = vec![
            ("Cluster", self.state.label.clone()),
            ("Requester", words::user(role, &self.user)),
        ];
        fields.extend(description.fields.iter().cloned());
        fields.extend(description.needs.iter().map(|need| {
            let approvers = match (need.key, role) {
                (0, _) | (_, Role::Admin) => "admins".to_owned(),
                (key, Role::CryptoUser) => format!("users of the key {}", key_reference(key)),
            };
            (
                "Approvals needed",
                format!("{} {approvers}", need.approvals),
            )
        }));
        // A plain hash would let the approvers test guesses of a password.
        let binding = self.state.keys.requests.sign(&[
            &nonce,
            &generation.to_be_bytes(),
            &expires.seconds().to_be_bytes(),
            &self.state.created.to_be_bytes(),
            &self.user_id().unwrap_or(0).to_be_bytes(),
            &[description.command],
            description.arguments.expose(),
        ]);
        fields.push((BINDING, hex::encode(&binding)));
        fields
    }

    /// Decides whether `file` approves the command that `description` describes.
    fn judge(&self, file: &RequestFile, description: &Description) -> Result<Accepted, Refusal> {
        let (request, now) = (&file.request, self.hsm.clock.now());
        request.check_time(now).map_err(|error| match error {
            RequestError::Postdated => refusal(Objection::Postdated, ""),
            _ => refusal(Objection::Expired, ""),
        })?;
        let generation = self.state.records().used_requests().at(now).generation();
        let fields =
            self.request_fields(description, generation, request.expires(), request.nonce());
        if !request.describes(&fields) {
            return Err(refusal(
                Objection::OtherChange,
                first_difference(request, &fields),
            ));
        }
        let needs = description.needs.iter();
        let needs: Vec<_> = needs.map(|need| (need, self.object(need.key))).collect();
        let records = self.state.records();
        let signers = verify(&records, file)?;
        for users in &signers {
            let may_approve = |user: &Arc<User>| {
                let mut keys = needs.iter().map(|(_, key)| key.as_deref());
                keys.any(|key| self.may_approve(user, key))
            };
            if !users.iter().any(may_approve) {
                return Err(refusal(Objection::NotAnApprover, &names(users)));
            }
        }
        let mut approvers = BTreeSet::new();
        for (need, key) in &needs {
            approvers.extend(self.approvers(&records, &signers, need.approvals, key.as_deref())?);
        }
        let used = records.used_requests().at(now);
        // Another command may have begun a generation, which has forgotten this request's use.
        if used.generation() != generation {
            return Err(refusal(Objection::Expired, ""));
        }
        let used = used.with(request, now);
        let used = used.map_err(|objection| refusal(objection, ""))?;
        Ok(Accepted {
            approvers,
            edit: Edit::put(&records, Record::UsedRequests(Arc::new(used))),
        })
    }

    /// Returns the names of those who approve for `key`, if they are enough.
    fn approvers(
        &self,
        records: &Records,
        signers: &Signers,
        needed: u8,
        key: Option<&Object>,
    ) -> Result<Vec<String>, Refusal> {
        let eligible = signers.iter().map(|users| {
            let users = users.iter().filter(|user| self.may_approve(user, key));
            users.cloned().collect::<Vec<_>>()
        });
        let votes: Signers = eligible.filter(|users| !users.is_empty()).collect();
        let voters = votes.iter().flatten().map(|user| user.id);
        if records.count_votes(voters) >= needed.into() {
            let approvers = votes.iter().map(|users| {
                let names: Vec<_> = users.iter().map(|user| user.name.as_str()).collect();
                names.join(" or ")
            });
            return Ok(approvers.collect());
        }
        let refused = match votes.iter().find(|users| users.len() > 1) {
            Some(users) => refusal(Objection::SharedKey, &names(users)),
            None => refusal(Objection::TooFew, &names(&votes.concat())),
        };
        Err(Refusal { needed, ..refused })
    }
}

/// Verifies every signature, and returns the users of each key that has signed.
fn verify(records: &Records, file: &RequestFile) -> Result<Signers, Refusal> {
    let mut registered: BTreeMap<Fingerprint, Vec<Arc<User>>> = BTreeMap::new();
    for user in records.users_after(0) {
        if let Some(key) = &user.mfa_key {
            let users = registered.entry(key.public.fingerprint()).or_default();
            users.push(Arc::clone(user));
        }
    }
    let mut signers = BTreeMap::new();
    for signature in &file.signatures {
        let users = registered.get(&signature.key);
        let users =
            users.ok_or_else(|| refusal(Objection::UnknownKey, &signature.key.to_string()))?;
        let key = users.first().and_then(|user| user.mfa_key.as_ref());
        if key.is_none_or(|key| key.public.verify(&file.request, signature).is_err()) {
            return Err(refusal(Objection::WrongSignature, &names(users)));
        }
        signers.insert(signature.key, users.clone());
    }
    Ok(signers.into_values().collect())
}

/// Returns the name of the first of `fields` that `request` lacks, or has with another value.
fn first_difference(request: &Request, fields: &[Field]) -> &'static str {
    let expected = Request::compose(fields, request.expires(), request.nonce());
    let same = expected.map_or(0, |expected| {
        let lines = expected.fields().zip(request.fields());
        lines
            .take_while(|(expected, found)| expected == found)
            .count()
    });
    fields.get(same).map_or(BINDING, |(name, _)| *name)
}

fn names(users: &[Arc<User>]) -> String {
    let names = users.iter().map(|user| words::user(user.role, &user.name));
    names.collect::<Vec<_>>().join(", ")
}

fn refusal(objection: Objection, subject: &str) -> Refusal {
    Refusal {
        objection,
        subject: subject.to_owned(),
        needed: 0,
    }
}

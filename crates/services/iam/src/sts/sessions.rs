//! Makes temporary credentials. The secret access key leaves once, in the answer; the session token is the
//! only record of the session.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_audit::Value;
use strongroom_audit::cloudtrail::STARTED_BY;
use strongroom_aws::shape::Shape;
use strongroom_aws::sts::{
    AccessKeySecretType, Credentials, DateType, MinimumSessionTokenSizeType, TokenType,
};
use strongroom_base::id::AccountId;
use strongroom_base::{Secret, UnixMillis};
use strongroom_core::access::authorize::{Authorized, Operation, authorize};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::call::identity::person_for;
use strongroom_core::failure::Failure;
use strongroom_core::identity::Role;
use strongroom_core::identity::access_key_ids;
use strongroom_core::identity::accounts::{TEMPORARY_PREFIX, new_secret};
use strongroom_core::identity::ended_sessions::earlier::origin_of_person;
use strongroom_core::identity::ended_sessions::sources_for;
use strongroom_core::storage::records::{Entity, SessionClaimsRecord, SessionOf, SessionRecord};

use super::limits::Limits;
use super::tags::SessionTags;
use crate::recovery;

/// A session that is to begin.
pub(super) struct NewSession {
    /// The account of whom it stands for.
    pub account: AccountId,
    /// Whom it stands for.
    pub of: SessionOf,
    /// Its name, "" of GetSessionToken.
    pub name: String,
    /// How long it lasts.
    pub seconds: i64,
    /// Its session policies; `None` when it has no limits of its own.
    pub limits: Option<Limits>,
    /// Its tags.
    pub tags: SessionTags,
    /// Its source identity.
    pub source_identity: Option<String>,
    /// The identity provider that vouched for it.
    pub provider: Option<String>,
    /// The role that it is of, if it is of one.
    pub role: Option<Entity>,
    /// Claims of the OIDC token that starts it.
    pub claims: Option<SessionClaimsRecord>,
}

impl NewSession {
    /// A session of `role`, with neither a source identity nor a provider.
    pub(super) fn of_role(
        role: &Role,
        name: &str,
        seconds: i64,
        limits: Limits,
        tags: SessionTags,
    ) -> Self {
        let entity = &role.record.entity;
        Self {
            account: entity.account,
            of: SessionOf::Role(entity.id.clone()),
            name: name.to_owned(),
            seconds,
            limits: limits.are_any().then_some(limits),
            tags,
            source_identity: None,
            provider: None,
            role: Some(entity.clone()),
            claims: None,
        }
    }
}

/// Notes an answer for the audit: all of `rest`, and of the credentials what nobody can sign with.
pub(super) fn note<S: Shape>(call: &Call<'_>, credentials: &Credentials, rest: &S) {
    let DateType(expiration) = credentials.expiration;
    let public = vec![
        (
            "accessKeyId".to_owned(),
            credentials.access_key_id.as_str().into(),
        ),
        ("expiration".to_owned(), recorded::date(expiration)),
    ];
    let mut members = vec![("credentials".to_owned(), Value::Object(public))];
    if let Value::Object(rest) = recorded::output(rest) {
        members.extend(rest);
    }
    call.note_response(Value::Object(members));
}

/// Keeps a claim, which its owner may be able to edit, from adding a second name to a line.
fn one_word(person: &str) -> String {
    let is_kept = |letter: char| letter.is_ascii_graphic() || letter.is_alphanumeric();
    person.replace(|letter| !is_kept(letter), "-")
}

/// Begins `session` now, if the caller still may.
pub(super) async fn begin<O: Operation>(
    request: &Authorized<'_, O>,
    session: NewSession,
    token_size_min: Option<MinimumSessionTokenSizeType>,
) -> Result<Credentials, Failure> {
    let (core, input) = (request.core(), request.input());
    let _making = core.making_token();
    let access_key_id = access_key_ids::generate(&core.env, TEMPORARY_PREFIX, &session.account);
    let made = new_secret(&core.key_process, &session.account, &access_key_id).await?;
    let issued = core.env.clock.now();
    let sources = sources_for(
        &core.records,
        request.caller(),
        request.call().web_identity.get().map(|who| &**who),
        &session.of,
        session.role.as_ref(),
    )?;
    // The call has waited. Decided after that time was read: what ends the right later can name this session by it.
    authorize::<O>(request.call(), input, &O::targets(input))?;
    // Answers show whole seconds, and a session ends when its answer said.
    let expires = issued.seconds().saturating_add(session.seconds);
    let expires = UnixMillis(expires.saturating_mul(1000));
    let is_limited = session.limits.is_some();
    let limits = session
        .limits
        .map(|limits| (limits.policy, limits.policies));
    let (policy, policies) = limits.unwrap_or_default();
    let started_by = match request
        .call()
        .web_identity
        .get()
        .and_then(|who| who.person())
    {
        Some(person) => Some(origin_of_person(&core.records, session.account, person)?),
        None => request.caller().origin().map(str::to_owned),
    };
    let mut record = SessionRecord {
        started_by: started_by.filter(|_| session.role.is_some()),
        person: match (&session.role, request.call().web_identity.get()) {
            (None, _) => None,
            (Some(_), Some(who)) => who.person_behind(&session.name).as_deref().map(one_word),
            (Some(_), None) => person_for(request.caller(), session.account),
        },
        access_key_id,
        secret: made.token,
        of: session.of,
        name: session.name,
        issued: issued.into(),
        expires: expires.into(),
        is_limited,
        policy,
        policies,
        tags: session.tags.tags,
        transitive: session.tags.transitive,
        source_identity: session.source_identity,
        provider: session.provider,
        second_factor: request
            .call()
            .second_factor
            .get()
            .map(|time| (*time).into()),
        role: session.role,
        claims: session.claims,
        padding: None,
        domain_lead_millis: (core.differing_clocks())
            .filter(|clocks| clocks.domain > clocks.system)
            .map(|clocks| clocks.domain.0.saturating_sub(clocks.system.0)),
        root_resets: recovery::resets_for_session(request.call())?,
        sources,
    };
    if let (Some(_), Some(person)) = (request.call().web_identity.get(), record.person.as_deref()) {
        request.call().note_additional(STARTED_BY, person.into());
    }
    core.signers
        .note_session(core, &record, "sts", &request.call().region);
    let mut sealed = core.records.seal_session(&record);
    let characters = token_size_min.map_or(0, |size| usize::try_from(size.0).unwrap_or(0));
    // Base64 turns three bytes into four characters.
    let missing = (characters.div_ceil(4) * 3).saturating_sub(sealed.len());
    if missing > 0 {
        record.padding = Some(" ".repeat(missing));
        sealed = core.records.seal_session(&record);
    }
    let token = STANDARD.encode(sealed);
    Ok(Credentials {
        access_key_id: record.access_key_id.into(),
        secret_access_key: AccessKeySecretType(made.secret),
        session_token: TokenType(Secret::new(token)),
        expiration: DateType(expires),
    })
}

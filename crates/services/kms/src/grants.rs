//! The operations that create, list, retire and revoke grants. Only `authorize` evaluates grants.

use std::collections::BTreeMap;

use strongroom_audit::Value;
use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    self as wire, BooleanType, CreateGrantRequest, CreateGrantResponse, DateType,
    EncryptionContextType, GrantConstraints, GrantIdType, GrantList, GrantListEntry,
    GrantOperationList, ListGrantsRequest, ListGrantsResponse, ListRetirableGrantsRequest,
    MarkerType, NullableBooleanType, PrincipalIdType, RetireGrantRequest, RevokeGrantRequest,
    ServicePrincipalType,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::{self, Symmetry};
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::access::grants;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse, refuse_with};
use strongroom_core::identity::{self, Bound, Caller, Identity};
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::key::{Key, KeyName, USABLE};
use strongroom_core::storage::records::{
    GrantOperation, GrantParty, GrantRecord, GrantTerms, KeySpec, KeyUsage, Millis,
};
use strongroom_core::storage::repository::{Changes, Retiring};
use strongroom_core::storage::scan;
use strongroom_core::usage::quotas;
use strongroom_policy::Principal;
use strongroom_store::Cursor;

use super::cryptography::{has_empty_value, invalid_context, would_have_succeeded};
use crate::paging;

/// The list IDs that tie a paging marker to its list.
const GRANTS_LIST: u8 = 6;
const RETIRABLE_GRANTS_LIST: u8 = 7;
const GRANTS_DEFAULT: usize = 50;
const GRANTS_MAX: usize = 100;

/// The most pairs in a grant's encryption context constraint (KMS API, `GrantConstraints`).
pub(super) const CONTEXT_PAIRS_MAX: usize = 8;
pub(super) const CONTEXT_VALUE_LENGTH_MAX: usize = 384;

fn invalid(text: impl Into<String>) -> Refusal {
    Refusal::new(KmsException::Validation, text)
}

/// KMS API, CreateGrant.
pub(super) struct CreateGrant;

impl Operation for CreateGrant {
    type Input = CreateGrantRequest;
    type Output = CreateGrantResponse;

    fn check(input: &CreateGrantRequest) -> Result<(), Refusal> {
        check_parties(input)?;
        if input.operations.0.is_empty() {
            return Err(invalid(text::GRANT_OPERATIONS_REQUIRED));
        }
        let constraints = input.constraints.iter();
        let mut contexts = constraints.flat_map(|constraints| contexts(constraints).into_iter());
        contexts.try_for_each(check_context_constraint)
    }

    fn targets(input: &CreateGrantRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let operations = input.operations.0.iter();
        let operations = operations.map(|operation| operation.as_str().into());
        keys.many("kms:grantoperations", operations.collect());
        party_keys(input, keys);
        if let Some(constraints) = &input.constraints {
            constraint_keys(constraints, keys);
        }
        keys.asks_for_grant(input);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CreateGrantResponse, Failure> {
        let name = request.key()?.name.clone();
        let (_guard, request) = lock_and_reauthorize(request, grants::GRANTS_LOCK, &name).await?;
        let (input, key) = (request.input(), request.key()?);
        key.require_state(USABLE)?;
        require_fit(input, key)?;
        let terms = terms(&request)?;
        let records = &request.core().records;
        if let Some(grant) = records.named_grant(&key.name, &terms)? {
            would_have_succeeded(input.dry_run)?;
            request.call().note_response(recorded_answer(key, &grant));
            return Ok(created(&request, &grant));
        }
        let id = terms.id_on(&key.arn);
        let grant = GrantRecord {
            account: key.name.account,
            region: key.name.region.clone(),
            key: key.name.id.clone(),
            id: id.unwrap_or_else(|| request.env().random_bytes()),
            created: whole_seconds(request.env().clock.now()),
            terms,
        };
        let grants_max = quotas::grants_per_key(request.core().quotas().as_deref());
        let changes = records.add_grant(Changes::default(), &grant, grants_max)?;
        would_have_succeeded(input.dry_run)?;
        request.call().note_response(recorded_answer(key, &grant));
        if let Some(hooks) = request.core().hooks() {
            hooks.note_grant(request.core().domain_time(), &grant.id);
        }
        request.commit(changes).await?;
        Ok(created(&request, &grant))
    }
}

fn party_keys<'i>(input: &'i CreateGrantRequest, keys: &mut Keys<'i>) {
    for (key, principal) in [
        ("kms:granteeprincipal", &input.grantee_principal),
        ("kms:retiringprincipal", &input.retiring_principal),
    ] {
        keys.maybe(key, principal.as_ref().map(PrincipalIdType::as_str));
    }
    for (key, service) in [
        (
            "kms:granteeserviceprincipal",
            &input.grantee_service_principal,
        ),
        (
            "kms:retiringserviceprincipal",
            &input.retiring_service_principal,
        ),
    ] {
        keys.maybe(key, service.as_ref().map(ServicePrincipalType::as_str));
    }
}

fn constraint_keys<'i>(constraints: &'i GrantConstraints, keys: &mut Keys<'i>) {
    let source = constraints.source_arn.as_ref();
    let source = source.map(wire::GrantConstraintSourceArnType::as_str);
    keys.maybe("kms:grantconstraintsourcearn", source);
    let [equals, subset] = contexts(constraints);
    keys.encryption_context(equals);
    keys.encryption_context(subset);
    keys.constraint_type(equals.is_some(), subset.is_some());
}

fn created(request: &Authorized<'_, CreateGrant>, grant: &GrantRecord) -> CreateGrantResponse {
    let token = grants::new_token(&request.core().records, grant);
    CreateGrantResponse {
        grant_token: Some(token.into()),
        grant_id: Some(grants::id_text(&grant.id).into()),
    }
}

/// Returns the response for the audit record, which omits the grant token.
fn recorded_answer(key: &Key, grant: &GrantRecord) -> Value {
    Value::texts([
        ("grantId", grants::id_text(&grant.id).as_str()),
        ("keyId", &key.arn),
    ])
}

/// Checks the principals (KMS API, CreateGrant). A grant has exactly one grantee and at most one
/// retiring principal. A grant to a service also needs a SourceArn and a retiring principal.
fn check_parties(input: &CreateGrantRequest) -> Result<(), Refusal> {
    if input.grantee_principal.is_some() == input.grantee_service_principal.is_some() {
        let text = text::exactly_one_of("GranteePrincipal", "GranteeServicePrincipal");
        return Err(invalid(text));
    }
    check_retiring(input)?;
    if input.grantee_service_principal.is_none() {
        return Ok(());
    }
    let constraints = input.constraints.as_ref();
    if constraints.is_none_or(|constraints| constraints.source_arn.is_none()) {
        return Err(invalid(text::required_with(
            "SourceArn",
            "GranteeServicePrincipal",
        )));
    }
    if input.retiring_principal.is_none() && input.retiring_service_principal.is_none() {
        return Err(invalid(text::required_with(
            "RetiringPrincipal or RetiringServicePrincipal",
            "GranteeServicePrincipal",
        )));
    }
    Ok(())
}

fn check_retiring(input: &CreateGrantRequest) -> Result<(), Refusal> {
    if input.retiring_principal.is_some() && input.retiring_service_principal.is_some() {
        let text = text::at_most_one_of("RetiringPrincipal", "RetiringServicePrincipal");
        return Err(invalid(text));
    }
    Ok(())
}

fn contexts(constraints: &GrantConstraints) -> [Option<&EncryptionContextType>; 2] {
    [
        constraints.encryption_context_equals.as_ref(),
        constraints.encryption_context_subset.as_ref(),
    ]
}

fn check_context_constraint(context: Option<&EncryptionContextType>) -> Result<(), Refusal> {
    let Some(EncryptionContextType(pairs)) = context else {
        return Ok(());
    };
    if has_empty_value(context) {
        return Err(invalid_context());
    }
    let is_long = |value: &str| value.chars().count() > CONTEXT_VALUE_LENGTH_MAX;
    if pairs.len() > CONTEXT_PAIRS_MAX || pairs.values().any(|value| is_long(value.as_str())) {
        return Err(invalid(text::CONTEXT_CONSTRAINT_TOO_LARGE));
    }
    Ok(())
}

/// Refuses operations that the key does not support, and context constraints for a key that takes
/// no encryption context.
fn require_fit(input: &CreateGrantRequest, key: &Key) -> Result<(), Refusal> {
    let valid = grantable(key);
    let asked = &input.operations.0;
    let is_unfit = |operation: &&wire::GrantOperation| !valid.contains(operation);
    let unfit = names(asked.iter().filter(is_unfit));
    if !unfit.is_empty() {
        let usage = key.record.usage.wire().as_str();
        let valid = names(valid.iter());
        let text = text::grant_operations_unfit(&unfit, symmetry(key.record.spec), usage, &valid);
        return Err(invalid(text));
    }
    let constraints = input.constraints.iter();
    let has_context = constraints.flat_map(contexts).any(|one| one.is_some());
    if has_context && key.record.spec != KeySpec::SymmetricDefault {
        return Err(invalid(text::CONTEXT_CONSTRAINT_UNFIT));
    }
    Ok(())
}

fn names<'o>(operations: impl Iterator<Item = &'o wire::GrantOperation>) -> Vec<&'static str> {
    operations.map(|operation| operation.as_str()).collect()
}

fn symmetry(spec: KeySpec) -> Symmetry {
    match spec {
        KeySpec::SymmetricDefault
        | KeySpec::Hmac224
        | KeySpec::Hmac256
        | KeySpec::Hmac384
        | KeySpec::Hmac512 => Symmetry::Symmetric,
        _ => Symmetry::Asymmetric,
    }
}

/// Returns the grant operations that `key` supports, in the order in which error messages list them
/// (KMS Developer Guide, "Grant operations").
fn grantable(key: &Key) -> Vec<wire::GrantOperation> {
    use wire::GrantOperation as Op;
    let mut operations = vec![Op::CreateGrant, Op::RetireGrant, Op::DescribeKey];
    if symmetry(key.record.spec) == Symmetry::Asymmetric {
        operations.push(Op::GetPublicKey);
    }
    let of_usage: &[Op] = match (key.record.usage, key.record.spec) {
        (KeyUsage::EncryptDecrypt, KeySpec::SymmetricDefault) => &[
            Op::Decrypt,
            Op::Encrypt,
            Op::GenerateDataKey,
            Op::GenerateDataKeyWithoutPlaintext,
            Op::ReEncryptFrom,
            Op::ReEncryptTo,
            Op::GenerateDataKeyPair,
            Op::GenerateDataKeyPairWithoutPlaintext,
        ],
        (KeyUsage::EncryptDecrypt, _) => {
            &[Op::Decrypt, Op::Encrypt, Op::ReEncryptFrom, Op::ReEncryptTo]
        }
        (KeyUsage::SignVerify, _) => &[Op::Sign, Op::Verify],
        (KeyUsage::GenerateVerifyMac, _) => &[Op::GenerateMac, Op::VerifyMac],
        (KeyUsage::KeyAgreement, _) => &[Op::DeriveSharedSecret],
        (KeyUsage::EncapsulateDecapsulate, _) => &[Op::Encapsulate, Op::Decapsulate],
    };
    operations.extend(of_usage);
    operations
}

/// Returns the terms of the requested grant, with its principals resolved. Errors:
/// InvalidArnException.
fn terms(request: &Authorized<'_, CreateGrant>) -> Result<GrantTerms, Failure> {
    let (input, call) = (request.input(), request.call());
    let grantee = party(
        call,
        ("GranteePrincipal", input.grantee_principal.as_ref()),
        (
            "GranteeServicePrincipal",
            input.grantee_service_principal.as_ref(),
        ),
    )?;
    let retiring = party(
        call,
        ("RetiringPrincipal", input.retiring_principal.as_ref()),
        (
            "RetiringServicePrincipal",
            input.retiring_service_principal.as_ref(),
        ),
    )?;
    let missing = || invalid(text::required_member("granteePrincipal"));
    let constraints = input.constraints.clone().unwrap_or_default();
    let mut operations: Vec<GrantOperation> = Vec::new();
    for operation in input.operations.0.iter().copied().map(GrantOperation::from) {
        if !operations.contains(&operation) {
            operations.push(operation);
        }
    }
    Ok(GrantTerms {
        issuer: request.caller().account,
        name: input.name.as_ref().map(|name| name.as_str().to_owned()),
        grantee: grantee.ok_or_else(missing)?,
        retiring,
        operations,
        context_equals: constraints.encryption_context_equals.map(pairs),
        context_subset: constraints.encryption_context_subset.map(pairs),
        source_arn: constraints
            .source_arn
            .map(wire::GrantConstraintSourceArnType::into_string),
    })
}

fn pairs(EncryptionContextType(pairs): EncryptionContextType) -> BTreeMap<String, String> {
    let texts = pairs.iter();
    texts
        .map(|(key, value)| (key.as_str().to_owned(), value.as_str().to_owned()))
        .collect()
}

/// The reason that a principal cannot be resolved. Each operation reports the reason with its own
/// error.
enum UnresolvedPrincipal {
    /// No user or role has this unique ID, for example because that user or role was deleted.
    UniqueId,
    Refused(Refusal),
}

/// Resolves the grantee or the retiring party, which is either a principal or a service. Each value
/// comes with the name of its request member, for error messages.
fn party(
    call: &Call<'_>,
    (member, principal): (&str, Option<&PrincipalIdType>),
    (service_member, service): (&str, Option<&ServicePrincipalType>),
) -> Result<Option<GrantParty>, Failure> {
    let not_valid = |member| {
        let text = text::principal_member_not_valid(member);
        Refusal::new(KmsException::InvalidArn, text)
    };
    if let Some(service) = service.map(ServicePrincipalType::as_str) {
        if !identity::service_exists(call.core, service) {
            return Err(not_valid(service_member).into());
        }
        return Ok(Some(GrantParty::Service(service.to_owned())));
    }
    let Some(principal) = principal else {
        return Ok(None);
    };
    let named = named(call, principal)?.map_err(|unnamed| match unnamed {
        UnresolvedPrincipal::UniqueId => not_valid(member),
        UnresolvedPrincipal::Refused(refusal) => refusal,
    })?;
    Ok(Some(named))
}

/// Resolves an ARN or unique ID to an existing principal. The ARN of a role session is accepted
/// even if that session has not begun.
fn named(
    call: &Call<'_>,
    principal: &PrincipalIdType,
) -> Result<Result<GrantParty, UnresolvedPrincipal>, Failure> {
    let text = principal.as_str();
    let invalid =
        |text: String| UnresolvedPrincipal::Refused(Refusal::new(KmsException::InvalidArn, text));
    let (account, absent) = match Principal::parse("AWS", text) {
        Some(Principal::Account {
            account,
            partition: Some(_),
        })
        | Some(Principal::Identity { account, .. }) => {
            (Some(account), invalid(text::principal_not_valid(text)))
        }
        Some(Principal::UniqueId(_)) => (None, UnresolvedPrincipal::UniqueId),
        _ => return Ok(Err(invalid(text::principal_arn_not_valid(text)))),
    };
    let bound = identity::bound(call.core, "AWS", text, call.region.partition())?;
    Ok(match (bound, account) {
        (Bound::ById(account, id), _) => Ok(GrantParty::Identity(account, id)),
        (Bound::AsWritten, Some(account)) => Ok(GrantParty::Principal(account, text.to_owned())),
        (Bound::AsWritten, None) | (Bound::Absent, _) => Err(absent),
    })
}

/// KMS API, ListGrants.
pub(super) struct ListGrants;

impl Operation for ListGrants {
    type Input = ListGrantsRequest;
    type Output = ListGrantsResponse;

    fn check(input: &ListGrantsRequest) -> Result<(), Refusal> {
        if input.grantee_principal.is_some() && input.grantee_service_principal.is_some() {
            let text = text::at_most_one_of("GranteePrincipal", "GranteeServicePrincipal");
            return Err(invalid(text));
        }
        Ok(())
    }

    fn targets(input: &ListGrantsRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListGrantsResponse, Failure> {
        let (input, key) = (request.input(), request.key()?);
        let grantee = filter(&request)?;
        if let Some(id) = &input.grant_id {
            let grant = with_id(&request, &key.name, id)?;
            let grant = grant.ok_or_else(|| refuse(KmsException::InvalidGrantId))?;
            let is_wanted = grantee.is_none_or(|wanted| wanted == grant.terms.grantee);
            let grant = is_wanted.then_some(grant);
            return listed(request.call(), grant.into_iter().collect(), None);
        }
        let records = &request.core().records;
        let cursor = paging::cursor(GRANTS_LIST, input.marker.as_ref())?;
        require_own(cursor.as_ref(), |cursor| match &grantee {
            Some(grantee) => records.is_cursor_of_grants_to(&key.name, grantee, cursor),
            None => records.is_cursor_of_grants(&key.name, cursor),
        })?;
        let limit = paging::limit(input.limit, GRANTS_DEFAULT, GRANTS_MAX);
        let read = |after: Option<&Cursor>, limit| match &grantee {
            Some(grantee) => records.list_grants_to(&key.name, grantee, after, limit),
            None => records.list_grants(&key.name, after, limit),
        };
        let page = scan::page(cursor, limit, read).await?;
        let next = marker(GRANTS_LIST, page.next);
        listed(request.call(), page.records, next)
    }
}

/// Returns the grantee by which the request filters the list, if any.
fn filter(request: &Authorized<'_, ListGrants>) -> Result<Option<GrantParty>, Failure> {
    let (input, caller) = (request.input(), request.caller());
    if let Some(service) = &input.grantee_service_principal {
        return service_itself(caller, service).map(Some);
    }
    let Some(principal) = &input.grantee_principal else {
        return Ok(None);
    };
    match named(request.call(), principal)? {
        Ok(named) => Ok(Some(named)),
        Err(UnresolvedPrincipal::Refused(refusal)) => Err(refusal.into()),
        Err(UnresolvedPrincipal::UniqueId) => Err(refuse_with(
            KmsException::InvalidArn,
            text::GRANTEE_FILTER_NOT_VALID,
        )),
    }
}

/// Requires the caller to be `service`. KMS API, ListGrants: only the service itself may filter the
/// list by its service principal.
fn service_itself(caller: &Caller, service: &ServicePrincipalType) -> Result<GrantParty, Failure> {
    if matches!(caller.identity, Identity::Service) && caller.arn == service.as_str() {
        return Ok(GrantParty::Service(caller.arn.clone()));
    }
    let text = text::denied_by_identity(&caller.arn, "kms:ListGrants", service.as_str());
    Err(refuse_with(KmsException::AccessDenied, text))
}

fn require_own(
    cursor: Option<&Cursor>,
    is_own: impl FnOnce(&Cursor) -> bool,
) -> Result<(), Failure> {
    match cursor {
        Some(cursor) if !is_own(cursor) => Err(refuse(KmsException::InvalidMarker)),
        Some(_) | None => Ok(()),
    }
}

fn marker(list: u8, cursor: Option<Cursor>) -> Option<MarkerType> {
    cursor.map(|cursor| paging::marker(list, cursor.as_bytes()))
}

fn listed(
    call: &Call<'_>,
    grants: Vec<GrantRecord>,
    next_marker: Option<MarkerType>,
) -> Result<ListGrantsResponse, Failure> {
    let entries = grants.into_iter().map(|grant| entry(call, grant));
    let entries: Result<Vec<_>, Failure> = entries.collect();
    Ok(ListGrantsResponse {
        grants: Some(GrantList(entries?)),
        truncated: Some(BooleanType(next_marker.is_some())),
        next_marker,
    })
}

/// Returns the grant with this ID on `key`, if it exists.
fn with_id<O: Operation>(
    request: &Authorized<'_, O>,
    key: &KeyName,
    id: &GrantIdType,
) -> Result<Option<GrantRecord>, Failure> {
    match grants::parse_id(id.as_str()) {
        Some(id) => request.core().records.grant(key, &id),
        None => Ok(None),
    }
}

fn entry(call: &Call<'_>, grant: GrantRecord) -> Result<GrantListEntry, Failure> {
    let key = grant.key_name();
    let grantee = Some(grant.terms.grantee);
    let (grantee_principal, grantee_service_principal) = wire_party(call, grantee)?;
    let (retiring_principal, retiring_service_principal) = wire_party(call, grant.terms.retiring)?;
    let operations = grant.terms.operations.iter().map(|one| one.wire());
    let constraints = GrantConstraints {
        encryption_context_subset: grant.terms.context_subset.map(wire_context),
        encryption_context_equals: grant.terms.context_equals.map(wire_context),
        source_arn: grant.terms.source_arn.map(Into::into),
    };
    let issuer = grant.terms.issuer;
    let root = identity::root_arn(key.region.partition(), &issuer);
    Ok(GrantListEntry {
        key_id: Some(key.arn().into()),
        grant_id: Some(grants::id_text(&grant.id).into()),
        name: grant.terms.name.map(Into::into),
        creation_date: Some(DateType(grant.created.into())),
        grantee_principal,
        retiring_principal,
        issuing_account: Some(root.into()),
        operations: Some(GrantOperationList(operations.collect())),
        constraints: Some(constraints).filter(|given| *given != GrantConstraints::default()),
        grantee_service_principal,
        retiring_service_principal,
    })
}

type WireParty = (Option<PrincipalIdType>, Option<ServicePrincipalType>);

/// Converts a party for a response. A user or role that is stored by unique ID is shown by its
/// current ARN, or by that ID if it was deleted.
fn wire_party(call: &Call<'_>, party: Option<GrantParty>) -> Result<WireParty, Failure> {
    Ok(match party {
        Some(GrantParty::Principal(_, arn)) => (Some(arn.into()), None),
        Some(GrantParty::Identity(_, id)) => {
            let partition = call.region.partition();
            let arn = identity::principal_with_id(&call.core.records, &id, partition)?;
            (Some(arn.unwrap_or(id).into()), None)
        }
        Some(GrantParty::Service(service)) => (None, Some(service.into())),
        None => (None, None),
    })
}

fn wire_context(pairs: BTreeMap<String, String>) -> EncryptionContextType {
    let pairs = pairs.into_iter();
    EncryptionContextType(
        pairs
            .map(|(key, value)| (key.into(), value.into()))
            .collect(),
    )
}

/// Truncates `time` to whole seconds, as observed in the creation dates of AWS's grants.
fn whole_seconds(time: UnixMillis) -> Millis {
    Millis(time.seconds().saturating_mul(1000))
}

/// KMS API, ListRetirableGrants. It accepts only principals of the caller's account.
pub(super) struct ListRetirableGrants;

impl Operation for ListRetirableGrants {
    type Input = ListRetirableGrantsRequest;
    type Output = ListGrantsResponse;

    fn check(input: &ListRetirableGrantsRequest) -> Result<(), Refusal> {
        if input.retiring_principal.is_some() == input.retiring_service_principal.is_some() {
            let text = text::exactly_one_of("RetiringPrincipal", "RetiringServicePrincipal");
            return Err(invalid(text));
        }
        Ok(())
    }

    fn targets(_: &ListRetirableGrantsRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListGrantsResponse, Failure> {
        let input = request.input();
        let principal = own_principal(&request)?;
        let records = &request.core().records;
        let retiring = Retiring {
            account: &request.caller().account,
            region: &request.call().region,
            principal: principal.index_name(),
        };
        let cursor = paging::cursor(RETIRABLE_GRANTS_LIST, input.marker.as_ref())?;
        require_own(cursor.as_ref(), |cursor| {
            records.is_cursor_of_retirable_grants(&retiring, cursor)
        })?;
        let limit = paging::limit(input.limit, GRANTS_DEFAULT, GRANTS_MAX);
        let read =
            |after: Option<&Cursor>, limit| records.list_retirable_grants(&retiring, after, limit);
        let page = scan::page(cursor, limit, read).await?;
        let next = marker(RETIRABLE_GRANTS_LIST, page.next);
        listed(request.call(), page.records, next)
    }
}

/// Resolves the retiring principal. A principal of another account is reported as not found.
fn own_principal(request: &Authorized<'_, ListRetirableGrants>) -> Result<GrantParty, Failure> {
    let (input, caller) = (request.input(), request.caller());
    let Some(principal) = &input.retiring_principal else {
        // The request names a retiring service, which is always refused. Only that service may list
        // the grants that it can retire (KMS API, ListRetirableGrants), and services have no
        // identity policy that would allow the call.
        let service = input.retiring_service_principal.as_ref();
        let service = service.map_or("*", ServicePrincipalType::as_str);
        return Err(refuse_with(
            KmsException::AccessDenied,
            text::denied_by_identity(&caller.arn, "kms:ListRetirableGrants", service),
        ));
    };
    match named(request.call(), principal)? {
        Ok(named) if named.account() == Some(&caller.account) => Ok(named),
        Ok(_) | Err(UnresolvedPrincipal::UniqueId) => Err(refuse_with(
            KmsException::NotFound,
            text::retiring_principal_not_found(principal.as_str()),
        )),
        Err(UnresolvedPrincipal::Refused(refusal)) => Err(refusal.into()),
    }
}

/// KMS API, RetireGrant. The grant itself determines who may retire it.
pub(super) struct RetireGrant;

impl Operation for RetireGrant {
    type Input = RetireGrantRequest;
    type Output = NoOutput;

    fn check(input: &RetireGrantRequest) -> Result<(), Refusal> {
        match (&input.grant_token, &input.key_id, &input.grant_id) {
            (Some(_), None, None) | (None, Some(_), Some(_)) => Ok(()),
            _ => Err(invalid(text::GRANT_NOT_NAMED)),
        }
    }

    fn targets(input: &RetireGrantRequest) -> Vec<Target<'_>> {
        let target = match (&input.grant_token, &input.key_id, &input.grant_id) {
            (Some(token), _, _) => Target::GrantOfToken {
                token: token.as_str(),
            },
            (None, Some(key), Some(grant)) => Target::Grant {
                key_arn: key.as_str(),
                id: grant.as_str(),
            },
            // `check` has refused this input, and without a target nothing can be retired.
            (None, _, _) => return Vec::new(),
        };
        vec![target]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let key = request.grant()?.key_name();
        let (_guard, request) = lock_and_reauthorize(request, grants::GRANTS_LOCK, &key).await?;
        let grant = request.grant()?;
        let id = grants::id_text(&grant.id);
        request.call().note_additional("grantId", id.into());
        end(&request, grant, request.input().dry_run).await
    }
}

/// KMS API, RevokeGrant. Errors: NotFoundException, also if a concurrent call has just removed the
/// grant.
pub(super) struct RevokeGrant;

impl Operation for RevokeGrant {
    type Input = RevokeGrantRequest;
    type Output = NoOutput;

    fn targets(input: &RevokeGrantRequest) -> Vec<Target<'_>> {
        vec![Target::key(&input.key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let key = request.key()?.name.clone();
        let (_guard, request) = lock_and_reauthorize(request, grants::GRANTS_LOCK, &key).await?;
        let input = request.input();
        let grant = with_id(&request, &key, &input.grant_id)?;
        let grant = grant.ok_or_else(|| {
            let text = text::grant_not_found(input.grant_id.as_str());
            refuse_with(KmsException::NotFound, text)
        })?;
        end(&request, &grant, input.dry_run).await
    }
}

/// Removes a grant. The caller must have read it while holding the key's grants lock.
async fn end<O: Operation>(
    request: &Authorized<'_, O>,
    grant: &GrantRecord,
    dry_run: Option<NullableBooleanType>,
) -> Result<NoOutput, Failure> {
    would_have_succeeded(dry_run)?;
    let ended = std::slice::from_ref(grant);
    let records = &request.core().records;
    let changes = records.remove_grants(Changes::default(), &grant.key_name(), ended)?;
    request.commit(changes).await?;
    Ok(NoOutput)
}

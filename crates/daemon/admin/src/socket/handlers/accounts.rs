//! Accounts, and what decides their access: guardrails and identity providers.

use strongroom_aws::time::iso8601;
use strongroom_core::access::guardrails;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::AccountRecord;
use strongroom_server::accounts::{self, NewAccount};
use strongroom_server::server::Server;
use strongroom_server::services::explain::{self, Explanation, Unexplained};

use super::{Context, Outcome, format_cursor, parse_cursor, unsealed};
use crate::providers::{self, SessionsEnded, Trusted};
use crate::socket::reply::{Account, AccountAnswer, Accounts, Answer, Guardrail, Providers};
use crate::socket::{Refusal, request};

const ACCOUNTS_PER_ANSWER: usize = 500;
const NO_DRAFT: &str = "no account creation is in progress on this connection";

pub(in crate::socket) async fn create(
    context: &Context<'_>,
    request: request::CreateAccount,
) -> Outcome<Account> {
    let account = draft(context.server, request.id, None).await?;
    store(context.server, &account).await?;
    Ok(credentials(&account))
}

/// The connection itself handles a draft, and the line that follows it.
pub(in crate::socket) async fn refuse_draft(
    _: &Context<'_>,
    _: request::DraftAccount,
) -> Outcome<Account> {
    Err(Refusal::because(NO_DRAFT))
}

pub(in crate::socket) async fn refuse_store(
    _: &Context<'_>,
    _: request::StoreAccount,
) -> Outcome<()> {
    Err(Refusal::because(NO_DRAFT))
}

pub(in crate::socket) async fn list(
    context: &Context<'_>,
    request: request::ListAccounts,
) -> Outcome<Accounts> {
    let core = context.core()?;
    let cursor = parse_cursor(request.after.as_deref());
    let page = core
        .records
        .list_accounts(cursor.as_ref(), ACCOUNTS_PER_ANSWER);
    let page = page.map_err(Refusal::failed)?;
    Ok(Accounts {
        accounts: page.records.iter().map(account_answer).collect(),
        next: page.next.map(format_cursor),
    })
}

pub(in crate::socket) async fn set_guardrail(
    context: &Context<'_>,
    request: request::SetGuardrail,
) -> Outcome<()> {
    let core = context.core()?;
    guardrails::change(&core, &request.account, Some(&request.document))
        .await
        .map_err(Refusal::unchanged)
}

pub(in crate::socket) async fn get_guardrail(
    context: &Context<'_>,
    request: request::GetGuardrail,
) -> Outcome<Guardrail> {
    let core = context.core()?;
    let document = guardrails::document(&core, &request.account).map_err(Refusal::unchanged)?;
    Ok(Guardrail { document })
}

pub(in crate::socket) async fn remove_guardrail(
    context: &Context<'_>,
    request: request::RemoveGuardrail,
) -> Outcome<()> {
    let core = context.core()?;
    guardrails::change(&core, &request.account, None)
        .await
        .map_err(Refusal::unchanged)
}

pub(in crate::socket) async fn add_provider(
    context: &Context<'_>,
    request: request::AddProvider,
) -> Outcome<Trusted> {
    let core = context.core()?;
    providers::add(&core, request.0)
        .await
        .map_err(Refusal::unchanged)
}

pub(in crate::socket) async fn list_providers(
    context: &Context<'_>,
    _: request::ListProviders,
) -> Outcome<Providers> {
    let core = context.core()?;
    let providers = core.listed_providers().map_err(Refusal::failed)?;
    Ok(Providers { providers })
}

pub(in crate::socket) async fn remove_provider(
    context: &Context<'_>,
    request: request::RemoveProvider,
) -> Outcome<Option<SessionsEnded>> {
    let core = context.core()?;
    providers::remove(&core, &request.issuer)
        .await
        .map_err(Refusal::unchanged)
}

pub(in crate::socket) async fn explain(
    context: &Context<'_>,
    request: request::Explain,
) -> Outcome<Box<Explanation>> {
    let core = context.core()?;
    let mut question = request.0;
    let resolved = explain::resolve_name(&core, &mut question).await;
    match resolved.and_then(|()| explain::explain(&core, &question)) {
        Ok(explanation) => Ok(Box::new(explanation)),
        Err(Unexplained::Question(reason)) => Err(Refusal::Refused(reason)),
        Err(Unexplained::Refused(refusal)) => {
            let text = refusal.message.unwrap_or_default();
            Err(Refusal::Refused(format!(
                "{}: {text}",
                refusal.exception.name()
            )))
        }
        Err(Unexplained::Failed(failure)) => Err(Refusal::failed(failure)),
    }
}

/// Returns an account with credentials that are not stored yet.
pub(in crate::socket) async fn draft(
    server: &Server,
    id: Option<String>,
    administrator: Option<String>,
) -> Outcome<NewAccount> {
    let sealed = || Refusal::because("the server is sealed; run `strongroom unseal` first");
    let core = server.core().ok_or_else(sealed)?;
    let id = id.unwrap_or_else(|| random_account(server)).parse();
    let id = id.map_err(|_| Refusal::because("an account ID must have 12 digits"))?;
    let administrator = administrator.as_deref().map(accounts::parse_user_name);
    let administrator = administrator.transpose().map_err(Refusal::because)?;
    let mut account = accounts::draft(&core, id).await.map_err(not_created)?;
    account.administrator = administrator;
    Ok(account)
}

pub(in crate::socket) async fn store(server: &Server, account: &NewAccount) -> Outcome<()> {
    let core = unsealed(server)?;
    match core.nodes() {
        Some(nodes) => Answer::relayed(nodes.ask_leader(&account.drafted()).await).into_reply(),
        None => accounts::store(&core, account).await.map_err(not_created),
    }
}

pub(in crate::socket) fn credentials(account: &NewAccount) -> Account {
    Account {
        id: account.id.to_string(),
        access_key_id: account.access_key_id.clone(),
        secret_access_key: account.secret_access_key.expose().clone(),
    }
}

pub(in crate::socket) fn not_created(failure: Failure) -> Refusal {
    if failure.is_uncertain() {
        return Refusal::Uncertain(failure.to_string());
    }
    let reason = match failure {
        Failure::Conflict => "the account already exists".to_owned(),
        Failure::Stale(_) => "the domain key was rotated during the request; try again".to_owned(),
        failure => format!("the account could not be created: {failure}"),
    };
    Refusal::Refused(reason)
}

fn account_answer(account: &AccountRecord) -> AccountAnswer {
    AccountAnswer {
        id: account.id.to_string(),
        created: iso8601(account.created.into()),
        has_guardrail: account.guardrail.is_some(),
        strict_audit: account.strict_audit == Some(true),
    }
}

fn random_account(server: &Server) -> String {
    let drawn = u64::from_be_bytes(server.env.random_bytes());
    format!("{:012}", drawn % 1_000_000_000_000)
}

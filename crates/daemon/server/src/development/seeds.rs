//! Seeds: the resources that a development server creates at its start and after each reset. They
//! are created through the API operations, as each account's root user. Existing resources are left
//! as they are.

use std::sync::Arc;

use serde_json::{Value, json};
use strongroom_aws::error::{Exception, QueryException};
use strongroom_aws::json;
use strongroom_aws::query::Form;
use strongroom_aws::xml;
use strongroom_base::id::{AccountId, Region, uuid};
use strongroom_core::call::{Call, Source};
use strongroom_core::catalog::Row;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::identity::Caller;
use strongroom_core::key_process::CallError;
use strongroom_core::keys::chosen::{Chosen, ChosenAccessKey, ChosenKey};
use strongroom_core::operation::{Input, Service};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::KeyState;
use strongroom_core::storage::repository::AliasName;
use strongroom_core::storage::secrets::SecretName;
use strongroom_core::unsealed::Core;
use strongroom_service_iam as iam;
use strongroom_service_kms as kms;
use strongroom_service_secretsmanager as secretsmanager;
use strongroom_service_secretsmanager::repository::SecretRecords;
use strongroom_service_ssm as ssm;
use tokio::task::JoinSet;

use crate::services;

pub use strongroom_core::storage::key::KeyName;
pub use strongroom_service_ssm::name::ParameterName;

/// The number of keys that are created concurrently. Their commits share a disk sync, and fit in
/// the store's queue.
const KEYS_AT_ONCE_MAX: usize = 64;

/// The Region for calls to IAM, whose users belong to no Region.
const HOME_REGION: &str = "us-east-1";
/// The User-Agent in the audit records of a seed's calls.
const USER_AGENT: &str = "strongroom seed";

/// The resources to create.
#[derive(Default)]
pub struct Seed {
    /// The users and access keys of accounts.
    pub people: Vec<People>,
    /// KMS keys.
    pub keys: Vec<Arc<SeededKey>>,
    /// Secrets of Secrets Manager.
    pub secrets: Vec<SeededSecret>,
    /// Parameters of Parameter Store.
    pub parameters: Vec<SeededParameter>,
}

/// The users and root access keys of an account.
pub struct People {
    /// The account.
    pub account: AccountId,
    /// Its users.
    pub users: Vec<SeededUser>,
    /// The access keys of its root.
    pub access_keys: Vec<SeededAccessKey>,
}

/// A user.
pub struct SeededUser {
    /// Its position in the seed file, for error messages.
    pub place: String,
    /// The name.
    pub name: String,
    /// Inline policies: names and documents.
    pub policies: Vec<(String, String)>,
    /// The ARNs of managed policies.
    pub managed_policies: Vec<String>,
    /// Access keys.
    pub access_keys: Vec<SeededAccessKey>,
}

/// An access key.
pub struct SeededAccessKey {
    /// Its position in the seed file, for error messages.
    pub place: String,
    /// Its id and secret.
    pub chosen: Arc<ChosenAccessKey>,
}

/// A KMS key.
pub struct SeededKey {
    /// Its position in the seed file, for error messages.
    pub place: String,
    /// Its account, Region and ID.
    pub name: KeyName,
    /// The key's chosen ID, material and rotation. The ID is the same as in `name`.
    pub chosen: Arc<ChosenKey>,
    /// The input of CreateKey.
    pub creation: Value,
    /// The names of its aliases.
    pub aliases: Vec<String>,
    /// The inputs of CreateGrant, without the key. Each has a name, so that it is not created
    /// twice.
    pub grants: Vec<Value>,
}

/// A secret.
pub struct SeededSecret {
    /// Its position in the seed file, for error messages.
    pub place: String,
    /// The owning account.
    pub account: AccountId,
    /// The Region.
    pub region: Region,
    /// The name.
    pub name: String,
    /// The input of CreateSecret.
    pub creation: Value,
    /// The resource policy.
    pub policy: Option<String>,
}

/// A parameter.
pub struct SeededParameter {
    /// Its position in the seed file, for error messages.
    pub place: String,
    /// Its account, Region and name.
    pub name: ParameterName,
    /// The input of PutParameter.
    pub creation: Value,
}

/// An error while applying a seed.
#[derive(Debug, thiserror::Error)]
pub struct SeedError {
    place: String,
    failure: Failure,
}

impl std::fmt::Display for SeedError {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let refusal = self.failure.refusal();
        write!(out, "{}: {}", self.place, refusal.exception.name())?;
        match refusal.message {
            Some(message) => write!(out, ": {message}"),
            None => Ok(()),
        }
    }
}

/// Creates the resources of `seed` that `core` lacks. Users come before keys, whose policies and
/// grants may name them.
pub(crate) async fn apply(core: &Arc<Core>, seed: &Seed) -> Result<(), SeedError> {
    for people in &seed.people {
        people.make(core).await?;
    }
    let mut making = JoinSet::new();
    for key in &seed.keys {
        if making.len() >= KEYS_AT_ONCE_MAX {
            made(making.join_next().await)?;
        }
        let (core, key) = (Arc::clone(core), Arc::clone(key));
        making.spawn(async move { key.make(&core).await.map_err(at(&key.place)) });
    }
    while !making.is_empty() {
        made(making.join_next().await)?;
    }
    for secret in &seed.secrets {
        secret.make(core).await.map_err(at(&secret.place))?;
    }
    for parameter in &seed.parameters {
        parameter.make(core).await.map_err(at(&parameter.place))?;
    }
    Ok(())
}

fn made(
    ended: Option<Result<Result<(), SeedError>, tokio::task::JoinError>>,
) -> Result<(), SeedError> {
    let lost = |_| Err(at("the seed")(CallError::Lost.into()));
    ended.map_or(Ok(()), |ended| ended.unwrap_or_else(lost))
}

fn at(place: &str) -> impl FnOnce(Failure) -> SeedError {
    move |failure| SeedError {
        place: place.to_owned(),
        failure,
    }
}

impl People {
    async fn make(&self, core: &Core) -> Result<(), SeedError> {
        let Ok(region) = HOME_REGION.parse() else {
            return Ok(());
        };
        let root = Root::of(core, self.account, region);
        for key in &self.access_keys {
            key.make(&root, &[]).await.map_err(at(&key.place))?;
        }
        for user in &self.users {
            user.make(&root).await.map_err(at(&user.place))?;
            for key in &user.access_keys {
                let owner = [("UserName", user.name.as_str())];
                key.make(&root, &owner).await.map_err(at(&key.place))?;
            }
        }
        Ok(())
    }
}

impl SeededUser {
    async fn make(&self, root: &Root<'_>) -> Result<(), Failure> {
        let name = ("UserName", self.name.as_str());
        let made = root.iam("CreateUser", &[name], None).await;
        succeeded_or_raised(QueryException::EntityAlreadyExists, made)?;
        for (policy, document) in &self.policies {
            let named = [name, ("PolicyName", policy.as_str())];
            let known = root.iam("GetUserPolicy", &named, None).await;
            if succeeded_or_raised(QueryException::NoSuchEntity, known)? {
                continue;
            }
            let [user, policy] = named;
            let input = [user, policy, ("PolicyDocument", document)];
            root.iam("PutUserPolicy", &input, None).await?;
        }
        for arn in &self.managed_policies {
            let input = [name, ("PolicyArn", arn.as_str())];
            root.iam("AttachUserPolicy", &input, None).await?;
        }
        Ok(())
    }
}

impl SeededAccessKey {
    async fn make(&self, root: &Root<'_>, owner: &[(&str, &str)]) -> Result<(), Failure> {
        if root.core.records.access_key(&self.chosen.id)?.is_some() {
            return Ok(());
        }
        let chosen = Chosen::AccessKey(Arc::clone(&self.chosen));
        root.iam("CreateAccessKey", owner, Some(chosen)).await
    }
}

impl SeededKey {
    /// Creates the key unless it exists, and adds its missing aliases and grants. Nothing is added
    /// to a key that is not Enabled.
    async fn make(&self, core: &Core) -> Result<(), Failure> {
        let root = Root::of(core, self.name.account, self.name.region.clone());
        if core.records.key(&self.name)?.is_none() {
            let chosen = Chosen::Key(Arc::clone(&self.chosen));
            root.kms("CreateKey", &self.creation, Some(chosen)).await?;
        }
        let is_enabled = |key: Arc<Key>| key.record.state == KeyState::Enabled;
        if !core.records.key(&self.name)?.is_some_and(is_enabled) {
            return Ok(());
        }
        for alias in &self.aliases {
            if !self.has_alias(core, alias)? {
                let input = json!({"AliasName": alias, "TargetKeyId": self.name.id.as_str()});
                root.kms("CreateAlias", &input, None).await?;
            }
        }
        for grant in &self.grants {
            let mut input = grant.clone();
            if let Some(members) = input.as_object_mut() {
                members.insert("KeyId".to_owned(), self.name.id.as_str().into());
            }
            root.kms("CreateGrant", &input, None).await?;
        }
        Ok(())
    }

    /// Returns whether the alias exists, for any key. An alias that was moved keeps its new target.
    fn has_alias(&self, core: &Core, alias: &str) -> Result<bool, Failure> {
        let name = AliasName {
            account: self.name.account,
            region: self.name.region.clone(),
            name: alias.to_owned(),
        };
        Ok(core.records.alias(&name)?.is_some())
    }
}

impl SeededParameter {
    /// Creates the parameter, unless it exists.
    async fn make(&self, core: &Core) -> Result<(), Failure> {
        if ssm::queries::parameter(&core.records, &self.name)?.is_some() {
            return Ok(());
        }
        let root = Root::of(core, self.name.account, self.name.region.clone());
        root.json(&ssm::SERVICE, "PutParameter", &self.creation, None)
            .await
    }
}

impl SeededSecret {
    /// Creates the secret with its policy, unless it exists.
    async fn make(&self, core: &Core) -> Result<(), Failure> {
        let name = SecretName::at(&(self.account, self.region.clone()), &self.name);
        if core.records.secret(&name)?.is_some() {
            return Ok(());
        }
        let root = Root::of(core, self.account, self.region.clone());
        let service = &secretsmanager::SERVICE;
        let Some(policy) = &self.policy else {
            return root
                .json(service, "CreateSecret", &self.creation, None)
                .await;
        };
        // Validate the policy first. If it were rejected after CreateSecret, the next start would
        // skip the existing secret and leave it without its policy.
        let input = json!({"ResourcePolicy": policy});
        root.json(service, "ValidateResourcePolicy", &input, None)
            .await?;
        root.json(service, "CreateSecret", &self.creation, None)
            .await?;
        let input = json!({"SecretId": self.name, "ResourcePolicy": policy});
        root.json(service, "PutResourcePolicy", &input, None).await
    }
}

/// Returns whether a call succeeded. The exception `expected` yields `false` instead of an error.
fn succeeded_or_raised(
    expected: QueryException,
    answer: Result<(), Failure>,
) -> Result<bool, Failure> {
    match answer {
        Ok(()) => Ok(true),
        Err(Failure::Refused(refusal)) if refusal.exception == Exception::Query(expected) => {
            Ok(false)
        }
        Err(other) => Err(other),
    }
}

/// The root user of an account, as a caller in one Region.
struct Root<'k> {
    core: &'k Core,
    caller: Caller,
    region: Region,
}

impl<'k> Root<'k> {
    fn of(core: &'k Core, account: AccountId, region: Region) -> Self {
        Self {
            core,
            caller: Caller::root(account, account.as_str().to_owned(), &region),
            region,
        }
    }

    async fn kms(
        &self,
        operation: &str,
        input: &Value,
        chosen: Option<Chosen>,
    ) -> Result<(), Failure> {
        self.json(&kms::SERVICE, operation, input, chosen).await
    }

    async fn json(
        &self,
        service: &Service,
        operation: &str,
        input: &Value,
        chosen: Option<Chosen>,
    ) -> Result<(), Failure> {
        let text = input.to_string();
        let input = json::parse(text.as_bytes())
            .map_err(|_| Cause::Encoding("the input of a seed's call"))?;
        let input = Input::Json(input);
        self.call(service, operation, input, chosen).await
    }

    async fn iam(
        &self,
        operation: &str,
        parameters: &[(&str, &str)],
        chosen: Option<Chosen>,
    ) -> Result<(), Failure> {
        let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        let input = Input::Form(Form {
            action: operation.to_owned(),
            version: xml::IAM.version.to_owned(),
            parameters: parameters.iter().map(owned).collect(),
        });
        self.call(&iam::SERVICE, operation, input, chosen).await
    }

    async fn call(
        &self,
        service: &Service,
        operation: &str,
        input: Input<'_>,
        chosen: Option<Chosen>,
    ) -> Result<(), Failure> {
        let Row { op, run, .. } = services::find(service, operation)
            .ok_or(Cause::Invariant("a seed calls an unknown operation"))?;
        let request_id = uuid(&*self.core.env.random);
        let source = Source {
            address: std::net::Ipv4Addr::LOCALHOST.into(),
            user_agent: USER_AGENT.to_owned(),
            is_secure: true,
            tls: None,
            condition_keys: Vec::new(),
            via: None,
        };
        let (caller, region) = (self.caller.clone(), self.region.clone());
        let call = Call::new(self.core, op, caller, region, &request_id, source, input);
        if let Some(chosen) = chosen {
            call.choose(chosen);
        }
        // This bypasses the request path, so a seed is neither throttled nor counted. Each change
        // still commits its own audit record.
        run(&call).await.map(drop)
    }
}

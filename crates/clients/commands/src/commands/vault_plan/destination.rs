//! `strongroom vault-plan check`: examines whether this server has what a plan needs.

use std::collections::BTreeSet;

use serde_json::json;
use strongroom_aws::strongroom::{
    ListIdentityProvidersRequest, ListIdentityProvidersResponse, ProviderState,
};

use crate::api_client::{Api, ApiClient, Asked, IAM, element, unexpected};
use crate::commands::access_control::call;
use crate::commands::audit::source;
use crate::input::identifier;
use crate::json::member;
use crate::table::printable;
use crate::{BoxError, output};

#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    new: NewResources,
    /// An identity provider that the account must trust; can be repeated
    #[arg(long, value_name = "ISSUER", value_parser = identifier)]
    provider: Vec<String>,
    #[command(flatten)]
    api: Api,
}

/// The numbers of the resources that a plan creates and that a quota limits.
#[derive(Default, clap::Args)]
pub(super) struct NewResources {
    /// The number of new users
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    pub users: u64,
    /// The number of new roles
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    pub roles: u64,
    /// The number of new KMS keys
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    pub keys: u64,
}

/// Returns the command that checks for `new` and `providers`, which are words of the shell.
pub(super) fn command(new: &NewResources, providers: &BTreeSet<String>) -> String {
    let NewResources { users, roles, keys } = new;
    let providers = providers.iter().map(|word| format!(" --provider {word}"));
    format!(
        "strongroom vault-plan check --users {users} --roles {roles} --keys {keys}{}",
        String::from_iter(providers)
    )
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let (mut api_client, new) = (source::open(&arguments.api, None)?, &arguments.new);
    let mut faults = missing_providers(&mut api_client, &arguments.provider)?;
    if new.keys > 0 {
        let customers = json!([{"Name": "manager", "Value": "CUSTOMER"}]);
        let input = json!({"Filters": customers, "Limit": 1});
        let found = api_client.call(&Asked::of("SearchKeys"), &input)?;
        if let Some(quota) = member(&found, "Quota").as_u64() {
            let counts = ["Matched", "Undetermined"].map(|name| member(&found, name).as_u64());
            let used = counts.into_iter().flatten().sum();
            faults.extend(excess(("resources", "keys"), new.keys, used, quota));
        }
    }
    if new.users > 0 || new.roles > 0 {
        api_client.switch_to(IAM)?;
        let summary = api_client.call_iam("GetAccountSummary", &[])?;
        for (name, entry, count) in [("users", "Users", new.users), ("roles", "Roles", new.roles)] {
            let used = number_in(&summary, entry)?;
            let quota = number_in(&summary, &format!("{entry}Quota"))?;
            faults.extend(excess(("iam", name), count, used, quota));
        }
    }
    if !faults.is_empty() {
        return Err(format!("the plan cannot finish here\n  {}", faults.join("\n  ")).into());
    }
    output::note("The account has the identity providers and the quotas that the plan needs.");
    Ok(())
}

/// Describes each of the `issuers` that `role add` would refuse.
fn missing_providers(
    api_client: &mut ApiClient,
    issuers: &[String],
) -> Result<Vec<String>, BoxError> {
    fn host(issuer: &str) -> &str {
        issuer.strip_prefix("https://").unwrap_or(issuer)
    }
    if issuers.is_empty() {
        return Ok(Vec::new());
    }
    let request = ListIdentityProvidersRequest {};
    let listed: ListIdentityProvidersResponse =
        call(api_client, "ListIdentityProviders", &request)?;
    let mut trusted = listed.providers.0;
    trusted.retain(|provider| provider.state == ProviderState::Trusted);
    let trusted = BTreeSet::from_iter(trusted.iter().map(|one| host(one.issuer.as_str())));
    let missing = issuers
        .iter()
        .filter(|issuer| !trusted.contains(host(issuer)));
    let describe = |issuer: &String| {
        format!(
            "the account does not trust the identity provider {}; an operator adds one on the \
             server with `strongroom provider add`",
            printable(issuer)
        )
    };
    Ok(missing.map(describe).collect())
}

/// Describes the quota `name` in a `table` of the configuration, if `new` resources exceed it.
fn excess((table, name): (&str, &str), new: u64, used: u64, quota: u64) -> Option<String> {
    let needed = used.saturating_add(new);
    (new > 0 && needed > quota).then(|| {
        format!(
            "the account would have {needed} {name}, but its quota is {quota}; an operator raises \
             it with `{name}` in [quotas.{table}]"
        )
    })
}

/// Returns the value of one entry in the XML output of GetAccountSummary.
fn number_in(summary: &str, key: &str) -> Result<u64, BoxError> {
    let parts = summary.split_once(&format!("<key>{key}</key>"));
    let (_, rest) = parts.ok_or_else(unexpected)?;
    element(rest, "value")?.parse().map_err(|_| unexpected())
}

//! Texts of IAM about identity providers (OpenID Connect), by the exception they belong to. Sources as in the parent.

// --- NoSuchEntity ---

/// MEM
pub fn no_such_provider(arn: &str) -> String {
    format!("OpenIDConnect Provider not found for arn {arn}")
}

// --- EntityAlreadyExists ---

/// OBS
pub fn provider_exists(url: &str) -> String {
    format!("Provider with url {url} already exists.")
}

// --- LimitExceeded ---

/// MEM: the quota of providers in an account.
pub const PROVIDERS_QUOTA: &str = "OpenIdConnectProvidersPerAccount";

/// MEM: the quota of client ids of a provider.
pub const CLIENT_IDS_QUOTA: &str = "ClientIdsPerOpenIdConnectProvider";

// --- InvalidInput ---

/// OBS; five are taken.
pub const TOO_MANY_THUMBPRINTS: &str = "Thumbprint list must contain fewer than 5 entries.";

/// OBS
pub const NO_THUMBPRINT: &str = "Thumbprint list must contain at least one entry.";

/// OWN
pub fn invalid_url(url: &str) -> String {
    format!(
        "{url} is not a valid provider URL. Use https, a lower-case host name and an optional path."
    )
}

/// OWN: of a provider for IAM Identity Center.
pub const NO_IDENTITY_CENTER: &str = "Strongroom does not support IAM Identity Center. Omit ContextProvider and IdentityCenterInstanceArn.";

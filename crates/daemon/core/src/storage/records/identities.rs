//! The stored form of users, groups, roles, managed policies and session tokens. Each record holds
//! all the data of its entity, so that a change is a single compare-and-swap.

use minicbor::{Decode, Encode};
use strongroom_base::id::AccountId;

use super::{Millis, TagRecord, text};
use crate::storage::session_source::SessionSources;

/// The fields that users, groups, roles and managed policies have in common.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Entity {
    /// The account it belongs to.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// Its name as it was given; names are unique without regard to case.
    #[n(1)]
    pub name: String,
    /// Its path, `/` or `/…/`.
    #[n(2)]
    pub path: String,
    /// Its unique id, which no other entity ever has.
    #[n(3)]
    pub id: String,
    /// When it was created.
    #[n(4)]
    pub created: Millis,
}

/// A policy that is part of a user, group or role.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct InlinePolicyRecord {
    #[n(0)]
    pub name: String,
    /// The document as it was given.
    #[n(1)]
    pub document: String,
}

/// A reference from a user, group or role to a managed policy. A referenced policy cannot be
/// deleted.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum PolicyReference {
    /// A customer managed policy, by its lowercase name.
    #[n(1)]
    Customer(#[n(0)] String),
    /// An AWS managed policy, by its name.
    #[n(2)]
    Aws(#[n(0)] String),
}

/// The policies of a user, group or role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct PoliciesRecord {
    /// Inline policies, in the order of their names.
    #[n(0)]
    pub inline: Vec<InlinePolicyRecord>,
    /// Attached managed policies, in the order of their attachment.
    #[n(1)]
    pub attached: Vec<PolicyReference>,
    /// The permissions boundary; groups have none.
    #[n(2)]
    pub boundary: Option<PolicyReference>,
}

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct UserRecord {
    /// Name, path, unique id (`AIDA…`).
    #[n(0)]
    pub entity: Entity,
    /// Its tags, in the order they were added.
    #[n(1)]
    pub tags: Vec<TagRecord>,
    #[n(2)]
    pub policies: PoliciesRecord,
    /// The groups it is in, by unique id, in the order it joined.
    #[n(3)]
    pub group_ids: Vec<String>,
    /// The ids of its access keys, oldest first.
    #[n(4)]
    pub access_keys: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct GroupRecord {
    /// Name, path, unique id (`AGPA…`).
    #[n(0)]
    pub entity: Entity,
    /// The policies that apply to its users.
    #[n(1)]
    pub policies: PoliciesRecord,
    /// How many users are in it.
    #[n(2)]
    pub users: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RoleRecord {
    /// Name, path, unique id (`AROA…`).
    #[n(0)]
    pub entity: Entity,
    /// Its tags, in the order they were added.
    #[n(1)]
    pub tags: Vec<TagRecord>,
    /// The policies that apply to its sessions.
    #[n(2)]
    pub policies: PoliciesRecord,
    /// Its trust policy, which names existing principals by unique id.
    #[n(3)]
    pub trust: String,
    /// Its description, "" when it has none.
    #[n(4)]
    pub description: String,
    /// The longest session, 3,600 to 43,200 seconds.
    #[n(5)]
    pub session_seconds_max: u32,
    /// The maximum duration of a console session in seconds, if one was set.
    #[n(6)]
    pub signin_seconds_max: Option<u32>,
}

/// A managed policy of an account.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ManagedPolicyRecord {
    /// Name, path, unique id (`ANPA…`).
    #[n(0)]
    pub entity: Entity,
    /// Its tags, in the order they were added.
    #[n(1)]
    pub tags: Vec<TagRecord>,
    /// Its description, "" when it has none.
    #[n(2)]
    pub description: String,
    /// When its versions last changed.
    #[n(3)]
    pub updated: Millis,
    /// Its versions, oldest first, 1 to 5 of them.
    #[n(4)]
    pub versions: Vec<PolicyVersionRecord>,
    /// The number of the default version.
    #[n(5)]
    pub default_version: u32,
    /// The highest version number so far.
    #[n(6)]
    pub last_version: u32,
    /// How many users, groups and roles it is attached to.
    #[n(7)]
    pub attachments: u32,
    /// The number of users and roles that have it as their permissions boundary.
    #[n(8)]
    pub boundaries: u32,
}

impl ManagedPolicyRecord {
    /// Returns the document of the default version. It is missing only in a damaged record.
    pub fn document(&self) -> Option<&str> {
        let version = |one: &&PolicyVersionRecord| one.number == self.default_version;
        let in_force = self.versions.iter().find(version);
        in_force.map(|version| version.document.as_str())
    }
}

/// A version of a managed policy.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PolicyVersionRecord {
    /// Its number, from 1.
    #[n(0)]
    pub number: u32,
    /// When it was created.
    #[n(1)]
    pub created: Millis,
    /// The document as it was given.
    #[n(2)]
    pub document: String,
}

/// An entry in the index from a unique id to its entity.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EntityReference {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The type of the entity.
    #[n(1)]
    pub kind: EntityKind,
    /// Its name in lower case.
    #[n(2)]
    pub name: String,
}

/// The types of entities that have a unique id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum EntityKind {
    /// `AIDA…`
    #[n(1)]
    User,
    /// `AGPA…`
    #[n(2)]
    Group,
    /// `AROA…`
    #[n(3)]
    Role,
    /// `ANPA…`
    #[n(4)]
    ManagedPolicy,
    /// `AIPA…`
    #[n(5)]
    InstanceProfile,
}

/// The identity behind temporary credentials.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum SessionOf {
    /// The root of an account (GetSessionToken).
    #[n(1)]
    Root(#[cbor(n(0), with = "text")] AccountId),
    /// A user (GetSessionToken), by unique id.
    #[n(2)]
    User(#[n(0)] String),
    /// A role (AssumeRole…), by unique id.
    #[n(3)]
    Role(#[n(0)] String),
    /// A federated user of an account's root (GetFederationToken).
    #[n(4)]
    FederatedByRoot(#[cbor(n(0), with = "text")] AccountId),
    /// A federated user of a user (GetFederationToken), by the user's unique id.
    #[n(5)]
    FederatedByUser(#[n(0)] String),
}

/// A session, as its token encodes it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SessionRecord {
    /// The access key id, `ASIA…`.
    #[n(0)]
    pub access_key_id: String,
    /// The secret access key, wrapped by the key process.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub secret: Vec<u8>,
    /// The identity behind the session.
    #[n(2)]
    pub of: SessionOf,
    /// The RoleSessionName, or the name of the federated user. Empty for GetSessionToken.
    #[n(3)]
    pub name: String,
    /// When it began.
    #[n(4)]
    pub issued: Millis,
    /// When it ends.
    #[n(5)]
    pub expires: Millis,
    /// Whether session policies apply. If so, an action that none of them allows is denied.
    #[n(6)]
    pub is_limited: bool,
    /// The session policy given inline.
    #[n(7)]
    pub policy: Option<String>,
    /// The managed session policies. Their current versions are evaluated for each request.
    #[n(8)]
    pub policies: Vec<PolicyReference>,
    /// Session tags.
    #[n(9)]
    pub tags: Vec<TagRecord>,
    /// The keys of the transitive tags, which chained sessions inherit.
    #[n(10)]
    pub transitive: Vec<String>,
    /// The SourceIdentity, which chained sessions inherit.
    #[n(11)]
    pub source_identity: Option<String>,
    /// The identity provider (AssumeRoleWithWebIdentity).
    #[n(12)]
    pub provider: Option<String>,
    /// When the MFA code was verified, if the session began with one.
    #[n(13)]
    pub second_factor: Option<Millis>,
    /// The role as it was when the session began. Absent in tokens of earlier releases.
    #[n(14)]
    pub role: Option<Entity>,
    /// Claims of the OIDC token, for a session of AssumeRoleWithWebIdentity.
    #[n(15)]
    pub claims: Option<SessionClaimsRecord>,
    /// Filler that brings the token to its MinimumSessionTokenSize.
    #[n(16)]
    pub padding: Option<String>,
    /// How far domain time was ahead of the system clock when the session began, if it was.
    #[n(17)]
    pub domain_lead_millis: Option<i64>,
    /// If an account's root began the session, how often the root's credentials had been reset by
    /// then.
    #[n(18)]
    pub root_resets: Option<u32>,
    /// For a role session, the ID of the caller who began its chain of roles: usually the unique ID
    /// of a user. See `Caller::origin`.
    #[n(19)]
    pub started_by: Option<String>,
    /// How audit records name the person who assumed the role. No decision depends on it.
    #[n(20)]
    pub person: Option<String>,
    /// The credentials and principals that the session derives from, through its whole chain of
    /// roles. Absent if the session began before the store was upgraded to version 5 of its format.
    #[n(21)]
    pub sources: Option<SessionSources>,
}

impl SessionRecord {
    /// Returns a session without credentials, sources, session policies or tags.
    pub fn unlimited(of: SessionOf, name: &str, issued: Millis, expires: Millis) -> Self {
        Self {
            access_key_id: String::new(),
            secret: Vec::new(),
            of,
            name: name.to_owned(),
            issued,
            expires,
            is_limited: false,
            policy: None,
            policies: Vec::new(),
            tags: Vec::new(),
            transitive: Vec::new(),
            source_identity: None,
            provider: None,
            second_factor: None,
            role: None,
            claims: None,
            padding: None,
            domain_lead_millis: None,
            root_resets: None,
            started_by: None,
            person: None,
            sources: Some(SessionSources::NONE),
        }
    }
}

/// The OIDC claims that remain condition keys throughout a session (IAM User Guide, "Available keys
/// for AWS OIDC federation").
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SessionClaimsRecord {
    /// The provider's host and path in lowercase, followed by a colon.
    #[n(0)]
    pub key_prefix: String,
    /// The value of the `aud` condition key.
    #[n(1)]
    pub audience: String,
    /// The `sub` claim.
    #[n(2)]
    pub subject: String,
    /// The `amr` claim: authentication methods.
    #[n(3)]
    pub methods: Vec<String>,
}

#[cfg(test)]
mod tests;

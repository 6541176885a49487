//! Looks up the ARN, tags and permissions boundary of the resources of IAM, STS and other services.
//!
//! Names are looked up case-insensitively, but policies are always evaluated against the stored
//! ARN, so that another spelling cannot bypass them.

use strongroom_aws::error::QueryException;
use strongroom_aws::text::{Where, iam as text};
use strongroom_base::id::AccountId;
use strongroom_policy::CompiledPolicy;

use crate::call::Call;
use crate::failure::{Failure, refuse_with};
use crate::identity::oidc::provider_with_arn;
use crate::identity::{
    Identity, Managed, federated_user_arn, iam_arn, managed_with_arn, reference_arn, root_arn,
    second_factors, service_linked_roles,
};
use crate::storage::records::{self, PoliciesRecord, PolicyReference, TagRecord, UserRecord};
use crate::storage::repository::{DeviceName, EntityName};

/// The actions for which iam:PermissionsBoundary is the current boundary of the user or role, so
/// that a policy can confine a delegated administrator to the users and roles that have a given
/// boundary. For actions that set a boundary, that condition key has the new boundary instead (IAM
/// User Guide, "Permissions boundaries for IAM entities").
const ACTIONS_UNDER_BOUNDARY: [&str; 15] = [
    "iam:AttachRolePolicy",
    "iam:AttachUserPolicy",
    "iam:DeleteRole",
    "iam:DeleteRolePermissionsBoundary",
    "iam:DeleteRolePolicy",
    "iam:DeleteUserPermissionsBoundary",
    "iam:DeleteUserPolicy",
    "iam:DetachRolePolicy",
    "iam:DetachUserPolicy",
    "iam:GetRole",
    "iam:PutRolePolicy",
    "iam:PutUserPolicy",
    "iam:UpdateAssumeRolePolicy",
    "iam:UpdateRole",
    "iam:UpdateRoleDescription",
];

/// A resource that identity policies name by ARN. It belongs to the caller's account, unless
/// another account shares it.
#[derive(Clone, Copy)]
pub enum Entity<'i> {
    /// The calling user or root. Errors: ValidationError for any other kind of caller.
    Caller,
    /// A user, by name.
    User(&'i str),
    /// A group, by name.
    Group(&'i str),
    /// A role, by name.
    Role(&'i str),
    /// An instance profile, by name.
    InstanceProfile(&'i str),
    /// A federated user, by name. It exists only as its sessions.
    FederatedUser(&'i str),
    /// A user, group, role, managed policy or instance profile that will be created: its kind (such
    /// as `user`), path and name.
    New(&'static str, &'i str, &'i str),
    /// A service-linked role that will be created: its service and name suffix.
    NewServiceLinkedRole(&'i str, Option<&'i str>),
    /// A user or group after a rename: `user` or `group`, its current name, and its new path and
    /// name.
    Renamed(&'static str, &'i str, Option<&'i str>, Option<&'i str>),
    /// The user or root that owns an access key, by the key's ID. Errors: AccessDenied if the
    /// account has no such key.
    OwnerOfAccessKey(&'i str),
    /// An MFA device, by serial number.
    MfaDevice(&'i str),
    /// The user to whom the MFA device with this serial number is assigned, or the device itself if
    /// it is unassigned.
    HolderOfMfaDevice(&'i str),
    /// A managed policy, by ARN.
    Policy(&'i str),
    /// All managed policies, for a listing of this path prefix.
    Policies(&'i str),
    /// Any other resource, by ARN.
    Arn(&'i str),
    /// An identity provider, by ARN.
    OidcProvider(&'i str),
    /// A resource as the client named it, and the function of its service that looks it up.
    Named(&'i str, ResourceLookup),
    /// As `Named`, but a denial names the resource as the client wrote it, because the ARN would
    /// reveal too much.
    Concealed(&'i str, ResourceLookup),
    /// As `Named`, with a function that returns the resource's own condition keys.
    WithKeys(&'i str, ResourceLookup, KeysLookup),
}

/// Looks up a resource by the id or ARN in a request. A missing resource still has an ARN, so that
/// a caller without permission cannot tell whether it exists.
pub(crate) type ResourceLookup = fn(&Call<'_>, &str) -> Result<NamedResource, Failure>;
pub(crate) type KeysLookup = fn(&Call<'_>, &str) -> Result<ResourceKeys, Failure>;

/// The condition keys with one value, and those with several. Names are lowercase.
pub type ResourceKeys = (Named<String>, Named<Vec<String>>);
type Named<T> = Vec<(&'static str, T)>;

/// The attributes of a service's resource that policies are evaluated against.
pub struct NamedResource {
    pub arn: String,
    pub tags: Vec<TagRecord>,
    /// The owner and the resource policy, if another account shares the resource.
    pub shared: Option<(AccountId, CompiledPolicy)>,
}

impl From<NamedResource> for Known {
    fn from(NamedResource { arn, tags, shared }: NamedResource) -> Self {
        Self {
            arn,
            tags,
            shared,
            ..Self::default()
        }
    }
}

/// An entity after its look-up.
#[derive(Default)]
pub(super) struct Known {
    pub arn: String,
    pub tags: Vec<TagRecord>,
    pub keys: ResourceKeys,
    boundary: Option<PolicyReference>,
    /// The name that denials show instead of the ARN.
    name: Option<String>,
    /// The owner and the resource policy, if another account shares the resource.
    pub shared: Option<(AccountId, CompiledPolicy)>,
}

impl Known {
    /// Returns the ARN of the permissions boundary, if `action` exposes it as a condition key.
    pub(super) fn boundary_for(
        &self,
        call: &Call<'_>,
        action: &str,
    ) -> Result<Option<String>, Failure> {
        let boundary = self.boundary.as_ref();
        let seen = boundary.filter(|_| ACTIONS_UNDER_BOUNDARY.contains(&action));
        seen.map(|boundary| reference_arn(&call.core.records, &call.caller, boundary))
            .transpose()
    }

    /// Returns the resource as a denial names it.
    pub(super) fn place(&self) -> Where<'_> {
        Where::Resource(self.name.as_ref().unwrap_or(&self.arn))
    }

    fn of_arn(arn: String) -> Self {
        Self {
            arn,
            ..Self::default()
        }
    }

    fn with(self, tags: &[TagRecord], policies: &PoliciesRecord) -> Self {
        Self {
            tags: tags.to_vec(),
            boundary: policies.boundary.clone(),
            ..self
        }
    }

    /// Makes denials show `kind name` instead of the ARN. As recorded from live AWS and seen in
    /// public logs, IAM's denials name an existing entity by its name, and a new one by its ARN.
    fn called(self, kind: &str, name: &str) -> Self {
        Self {
            name: Some(format!("{kind} {name}")),
            ..self
        }
    }
}

impl Entity<'_> {
    /// Looks up the entity. One that does not exist gets the ARN that it would have under the
    /// default path.
    pub(super) fn look_up(&self, call: &Call<'_>) -> Result<Known, Failure> {
        let records = &call.core.records;
        let place = |name| EntityName::new(call.caller.account, name);
        match *self {
            Self::Caller => caller(call),
            Self::User(name) => {
                let user = records.user(&place(name))?;
                let known = user.map(|user| of_user(call, &user.record));
                Ok(known
                    .unwrap_or_else(|| at(call, "user", "/", name))
                    .called("user", name))
            }
            Self::Group(name) => {
                let group = records.group(&place(name))?;
                let known = group.map(|group| of(call, "group", &group.record.entity));
                Ok(known
                    .unwrap_or_else(|| at(call, "group", "/", name))
                    .called("group", name))
            }
            Self::Role(name) => {
                let role = records.role(&place(name))?;
                let known = role.map(|role| {
                    of(call, "role", &role.record.entity)
                        .with(&role.record.tags, &role.record.policies)
                });
                Ok(known
                    .unwrap_or_else(|| at(call, "role", "/", name))
                    .called("role", name))
            }
            Self::InstanceProfile(name) => {
                let profile = records.instance_profile(&place(name))?;
                let known = profile.map(|profile| Known {
                    tags: profile.record.tags,
                    ..of(call, "instance-profile", &profile.record.entity)
                });
                Ok(known
                    .unwrap_or_else(|| at(call, "instance-profile", "/", name))
                    .called("instance profile", name))
            }
            Self::FederatedUser(name) => Ok(federated_user(call, name)),
            Self::New("policy", path, name) => {
                Ok(at(call, "policy", path, name).called("policy", name))
            }
            Self::New(kind, path, name) => Ok(at(call, kind, path, name)),
            Self::NewServiceLinkedRole(service, suffix) => {
                let path = service_linked_roles::path_of(service);
                let name = service_linked_roles::name_of(service, suffix);
                Ok(at(call, "role", &path, &name))
            }
            Self::Renamed(kind, name, new_path, new_name) => {
                renamed(call, kind, name, (new_path, new_name))
            }
            Self::OwnerOfAccessKey(id) => owner(call, id),
            Self::MfaDevice(serial_number) => mfa_device(call, serial_number),
            Self::HolderOfMfaDevice(serial_number) => holder(call, serial_number),
            Self::Policy(arn) => policy(call, arn),
            Self::Policies(prefix) => {
                Ok(Known::of_arn("*".to_owned()).called("policy path", prefix))
            }
            Self::Arn(arn) => Ok(Known::of_arn(arn.to_owned())),
            Self::OidcProvider(arn) => oidc_provider(call, arn),
            Self::Named(reference, look_up) => look_up(call, reference).map(Known::from),
            Self::Concealed(reference, look_up) => Ok(Known {
                name: Some(reference.to_owned()),
                ..look_up(call, reference)?.into()
            }),
            Self::WithKeys(reference, look_up, keys) => Ok(Known {
                keys: keys(call, reference)?,
                ..look_up(call, reference)?.into()
            }),
        }
    }
}

fn at(call: &Call<'_>, kind: &str, path: &str, name: &str) -> Known {
    let (partition, account) = (call.caller.partition(), &call.caller.account);
    let resource = format!("{kind}{path}{name}");
    Known::of_arn(iam_arn(partition, account, &resource))
}

fn of(call: &Call<'_>, kind: &str, entity: &records::Entity) -> Known {
    at(call, kind, &entity.path, &entity.name)
}

fn of_user(call: &Call<'_>, user: &UserRecord) -> Known {
    let name = &user.entity.name;
    of(call, "user", &user.entity)
        .with(&user.tags, &user.policies)
        .called("user", name)
}

fn root(call: &Call<'_>) -> Known {
    let caller = &call.caller;
    Known::of_arn(root_arn(caller.partition(), &caller.account))
}

fn federated_user(call: &Call<'_>, name: &str) -> Known {
    let caller = &call.caller;
    Known::of_arn(federated_user_arn(
        caller.partition(),
        &caller.account,
        name,
    ))
}

/// Looks up the calling user or root. A request without a user name refers to the user whose access
/// key signed it (IAM API, `GetUser`).
fn caller(call: &Call<'_>) -> Result<Known, Failure> {
    // The user's tags and path may have changed since authentication.
    match &call.caller.now(&call.core.records)?.identity {
        Identity::Root => Ok(root(call)),
        Identity::User(user) => Ok(of_user(call, &user.record)),
        Identity::Role(..)
        | Identity::FederatedUser(_)
        | Identity::Service
        | Identity::Web(_)
        | Identity::FormerRole(_)
        | Identity::Anonymous => Err(refuse_with(
            QueryException::Validation,
            text::USER_NAME_REQUIRED,
        )),
    }
}

/// IAM API, UpdateUser, UpdateGroup: the caller needs permission on both the old and the new ARN.
/// This returns the new one.
fn renamed(
    call: &Call<'_>,
    kind: &str,
    name: &str,
    (new_path, new_name): (Option<&str>, Option<&str>),
) -> Result<Known, Failure> {
    let place = EntityName::new(call.caller.account, name);
    let records = &call.core.records;
    let entity = match kind {
        "user" => records.user(&place)?.map(|user| user.record.entity.clone()),
        _ => {
            let group = records.group(&place)?;
            group.map(|group| group.record.entity.clone())
        }
    };
    let (path, name) = match &entity {
        Some(entity) => (entity.path.as_str(), entity.name.as_str()),
        None => ("/", name),
    };
    let (path, name) = (new_path.unwrap_or(path), new_name.unwrap_or(name));
    Ok(at(call, kind, path, name))
}

fn owner(call: &Call<'_>, id: &str) -> Result<Known, Failure> {
    let records = &call.core.records;
    // Verified on AWS: the error does not reveal whether an unknown key ever existed.
    let absent = || {
        let text = text::credentials::denied_access_key(&call.caller.arn, id);
        refuse_with(QueryException::AccessDenied, text)
    };
    let key = records.access_key(id)?;
    let own = key.filter(|key| key.record.account == call.caller.account);
    let key = own.ok_or_else(absent)?;
    let Some(user) = &key.record.user else {
        return Ok(root(call));
    };
    let user = records.user_with_id(user)?.ok_or_else(absent)?;
    Ok(of_user(call, &user.record))
}

fn mfa_device(call: &Call<'_>, serial_number: &str) -> Result<Known, Failure> {
    let caller = &call.caller;
    let Some(name) = DeviceName::with_serial_number(caller.account, serial_number) else {
        return Ok(Known::of_arn(serial_number.to_owned()));
    };
    let device = call.core.records.mfa_device(&name)?;
    Ok(Known {
        arn: second_factors::serial_number(caller.partition(), &name),
        tags: device.map_or_else(Vec::new, |device| device.record.tags),
        ..Known::default()
    })
}

fn holder(call: &Call<'_>, serial_number: &str) -> Result<Known, Failure> {
    let records = &call.core.records;
    let device = match DeviceName::with_serial_number(call.caller.account, serial_number) {
        Some(name) => records.mfa_device(&name)?,
        None => None,
    };
    let user = match device.and_then(|device| device.record.holder) {
        Some(holder) => records.user_with_id(&holder.user)?,
        None => None,
    };
    match user {
        Some(user) => Ok(of_user(call, &user.record)),
        None => mfa_device(call, serial_number),
    }
}

fn oidc_provider(call: &Call<'_>, arn: &str) -> Result<Known, Failure> {
    let provider = provider_with_arn(&call.core.records, &call.caller, arn)?;
    Ok(Known {
        arn: arn.to_owned(),
        tags: provider.map_or_else(Vec::new, |provider| provider.record.tags),
        ..Known::default()
    })
}

/// Looks up a managed policy. Its canonical ARN is used, regardless of the case of `arn`.
fn policy(call: &Call<'_>, arn: &str) -> Result<Known, Failure> {
    let (records, caller) = (&call.core.records, &call.caller);
    let found = managed_with_arn(records, caller, arn)?;
    let arn = found
        .as_ref()
        .map_or_else(|| arn.to_owned(), |found| found.arn(caller.partition()));
    let tags = match found {
        Some(Managed::Customer(policy)) => policy.record.tags.clone(),
        Some(Managed::Aws(_)) | None => Vec::new(),
    };
    let name = Some(format!("policy {arn}"));
    Ok(Known {
        arn,
        tags,
        name,
        ..Known::default()
    })
}

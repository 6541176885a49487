//! Whose credentials an operation is about: those of a user, or of the account's root.

use strongroom_aws::iam::ExistingUserNameType;
use strongroom_core::access::authorize::Target;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::{Stored, UserRecord};

use super::users::{ROOT_NAME, named, named_or_caller};

/// A user, or the root of the caller's account.
pub(super) enum Owner {
    User(Box<Stored<UserRecord>>),
    Root,
}

impl Owner {
    /// The targets of an operation on credentials of the user of that name, or of who calls.
    pub(super) fn targets(name: Option<&ExistingUserNameType>) -> Vec<Target<'_>> {
        named_or_caller(name.map(ExistingUserNameType::as_str))
    }

    /// The user of that name, or who calls. Errors: NoSuchEntity.
    pub(super) fn find(
        call: &Call<'_>,
        name: Option<&ExistingUserNameType>,
    ) -> Result<Self, Failure> {
        let user = named(call, name.map(ExistingUserNameType::as_str))?;
        Ok(user.map_or(Self::Root, |user| Self::User(Box::new(user))))
    }

    /// What stands where a user has a name.
    pub(super) fn name(&self) -> &str {
        match self {
            Self::User(user) => &user.record.entity.name,
            Self::Root => ROOT_NAME,
        }
    }

    /// The unique id of a user.
    pub(super) fn user_id(&self) -> Option<&String> {
        match self {
            Self::User(user) => Some(&user.record.entity.id),
            Self::Root => None,
        }
    }
}

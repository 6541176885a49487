//! Resource limits. The limit on locked memory is not set here: it is raised earlier, before the
//! arena is mapped.

use rustix::process::{Resource, Rlimit};
use strongroom_key_protocol::frame::CHANNELS_MAX;

use super::Contacts;
use crate::serve::connections::CONNECTIONS_MAX;

/// Enough for the sockets to the service, standard error, and one short-lived descriptor of secret
/// memory at a time. The limit applies to descriptor numbers, and low numbers are free, because all
/// other descriptors were closed.
const DESCRIPTORS_MAX: u64 = CHANNELS_MAX as u64 + 2;
/// [`DESCRIPTORS_MAX`], plus the connections of applications and their epoll descriptor.
const DESCRIPTORS_WITH_APPLICATIONS_MAX: u64 = DESCRIPTORS_MAX + CONNECTIONS_MAX as u64 + 1;

/// Sets RLIMIT_CORE to zero. Returns whether that succeeded.
pub(super) fn forbid_core_dumps() -> bool {
    lower(Resource::Core, 0)
}

/// Lowers RLIMIT_NOFILE to the number that `contacts` needs. Returns whether that succeeded.
pub(super) fn limit_descriptors(contacts: Contacts) -> bool {
    let most = match contacts {
        Contacts::Service => DESCRIPTORS_MAX,
        Contacts::Applications => DESCRIPTORS_WITH_APPLICATIONS_MAX,
    };
    lower(Resource::Nofile, most)
}

fn lower(resource: Resource, value: u64) -> bool {
    let limit = Rlimit {
        current: Some(value),
        maximum: Some(value),
    };
    rustix::process::setrlimit(resource, limit).is_ok()
        && rustix::process::getrlimit(resource) == limit
}

//! The first user of a new account, whom an operator creates in place of root credentials.

use strongroom_base::Env;
use strongroom_core::identity::accounts::new_unique_id;
use strongroom_core::storage::records::{
    AccessKeyRecord, Entity, PoliciesRecord, PolicyReference, UserRecord,
};

use crate::DEFAULT_PATH;
use crate::subjects::Subject;

/// Returns a user with `AdministratorAccess` who owns `key`. Store both in one commit.
pub fn owner_of(env: &Env, name: &str, key: &mut AccessKeyRecord) -> UserRecord {
    let id = new_unique_id(env, UserRecord::ID_PREFIX);
    key.user = Some(id.clone());
    UserRecord {
        entity: Entity {
            account: key.account,
            name: name.to_owned(),
            path: DEFAULT_PATH.to_owned(),
            id,
            created: env.clock.now().into(),
        },
        tags: Vec::new(),
        policies: PoliciesRecord {
            attached: vec![PolicyReference::Aws("AdministratorAccess".to_owned())],
            ..PoliciesRecord::default()
        },
        group_ids: Vec::new(),
        access_keys: vec![key.id.clone()],
    }
}

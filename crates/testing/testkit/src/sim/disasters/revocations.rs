//! Revocations other than those of keys and slots. Each is the only change after a snapshot.

use serde_json::{Value, json};
use strongroom_core::storage::records::restores::JournalRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_server::services::CATALOG;
use strongroom_store::{Expect, Name, Table};

use super::ledger::{Access, Promise};
use super::world::World;

/// Some access, and the call that ends it.
type Revocable = (Access, &'static str, Value);

impl World {
    pub(super) fn revoke(&mut self, number: usize) {
        let kinds = [
            Self::access_key,
            Self::user_policy,
            Self::grant,
            Self::key_policy,
            Self::secret,
        ];
        let give = *self.chance.pick(&kinds);
        let Some((access, operation, input)) = give(self, &format!("revocable-{number}-")) else {
            return;
        };
        assert!(
            access.exists(self.main.as_mut().unwrap(), &self.signer),
            "{access:?} was not given"
        );
        self.copy();
        self.snapshot_running();
        if self.send(access.service, operation, &input).is_some() {
            self.add_revocation(Promise::Revoked(access));
            self.outcomes.push(operation);
        }
    }

    fn access_key(&mut self, name: &str) -> Option<Revocable> {
        let user = json!({"UserName": name});
        self.send("iam", "CreateUser", &user)?;
        let answer = self.send("iam", "CreateAccessKey", &user)?;
        let id = answer
            .split_once("<AccessKeyId>")
            .unwrap()
            .1
            .split('<')
            .next()?;
        let mut input = json!({"UserName": name, "AccessKeyId": id});
        let access = Access {
            service: "iam",
            probe: ("ListAccessKeys", user),
            sign: ">Active<".to_owned(),
            name: id.to_owned(),
        };
        if self.chance.one_in(2) {
            return Some((access, "DeleteAccessKey", input));
        }
        input["Status"] = json!("Inactive");
        Some((access, "UpdateAccessKey", input))
    }

    fn user_policy(&mut self, name: &str) -> Option<Revocable> {
        self.send("iam", "CreateUser", &json!({"UserName": name}))?;
        let document = json!({"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "kms:*", "Resource": "*"}});
        let policy = json!({"UserName": name, "PolicyName": "keys"});
        let mut input = policy.clone();
        input["PolicyDocument"] = json!(document.to_string());
        self.send("iam", "PutUserPolicy", &input)?;
        let access = Access {
            service: "iam",
            probe: ("GetUserPolicy", policy.clone()),
            sign: "Allow".to_owned(),
            name: format!("user {name}"),
        };
        Some((access, "DeleteUserPolicy", policy))
    }

    fn grant(&mut self, _: &str) -> Option<Revocable> {
        let key = self.new_key()?;
        let input =
            json!({"KeyId": key, "GranteePrincipal": root_of(&key), "Operations": ["Decrypt"]});
        let answer: Value = self.send("kms", "CreateGrant", &input)?.parse().unwrap();
        let id = answer["GrantId"].as_str().unwrap();
        let access = Access {
            service: "kms",
            probe: ("ListGrants", json!({"KeyId": key})),
            sign: id.to_owned(),
            name: id.to_owned(),
        };
        Some((access, "RevokeGrant", json!({"KeyId": key, "GrantId": id})))
    }

    fn key_policy(&mut self, _: &str) -> Option<Revocable> {
        let key = self.new_key()?;
        let statement = json!({"Effect": "Allow", "Principal": {"AWS": root_of(&key)}, "Action": "kms:???KeyPolicy", "Resource": "*"});
        let policy = json!({"Version": "2012-10-17", "Statement": statement});
        let input = json!({"KeyId": key, "Policy": policy.to_string()});
        let access = Access {
            service: "kms",
            probe: ("DescribeKey", json!({"KeyId": key})),
            sign: key.clone(),
            name: key,
        };
        Some((access, "PutKeyPolicy", input))
    }

    fn secret(&mut self, name: &str) -> Option<Revocable> {
        let input =
            json!({"Name": name, "SecretString": "hidden", "ClientRequestToken": "0".repeat(32)});
        self.send("secretsmanager", "CreateSecret", &input)?;
        let secret = json!({"SecretId": name});
        let access = Access {
            service: "secretsmanager",
            probe: ("GetSecretValue", secret.clone()),
            sign: "hidden".to_owned(),
            name: name.to_owned(),
        };
        Some((access, "DeleteSecret", secret))
    }

    pub(super) fn send(&mut self, service: &str, operation: &str, input: &Value) -> Option<String> {
        let reply = self
            .main
            .as_mut()
            .unwrap()
            .send(&self.signer, service, operation, input);
        self.unseal_if_needed();
        reply
            .status
            .is_success()
            .then(|| String::from_utf8_lossy(&reply.body).into_owned())
    }

    fn commit(&mut self, changes: Changes) {
        let core = self.main().server.core().unwrap();
        self.main().run(core.records.commit(changes)).unwrap();
        drop(core);
        self.copy();
    }
}

fn root_of(key: &str) -> String {
    format!("arn:aws:iam::{}:root", key.split(':').nth(4).unwrap())
}

/// Deletes a row after a snapshot, in each table of any service that `is_tested`, and reverts.
/// Returns the tables whose row is then back.
pub fn tables_whose_deletions_a_revert_undoes(is_tested: impl Fn(Table) -> bool) -> Vec<Table> {
    let mut tables = CATALOG.store_tables();
    tables.retain(|&table| {
        if !is_tested(table) {
            return false;
        }
        let (mut world, name) = (
            World::new(table.number().into()),
            Name::new(table, &[b"row"]),
        );
        world.commit(Changes::default().put(
            name.clone(),
            Expect::Absent,
            &JournalRecord::default(),
        ));
        world.snapshots.clear();
        world.snapshot_running();
        world.commit(Changes::default().delete(name.clone(), 1));
        world.revert();
        let core = world.main().server.core().unwrap();
        core.records.journal_keys().get(&name).unwrap().is_some()
    });
    tables
}

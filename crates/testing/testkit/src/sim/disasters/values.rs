//! Later values of secrets and parameters. Each is the only change after a snapshot.

use serde_json::json;

use super::ledger::{Access, Promise};
use super::world::World;

impl World {
    pub(super) fn store_value(&mut self, number: usize) {
        let name = format!("valued-{number}-");
        let (service, first, later, probe) = match self.chance.one_in(2) {
            true => (
                "secretsmanager",
                (
                    "CreateSecret",
                    json!({"Name": name, "SecretString": "first", "ClientRequestToken": "0".repeat(32)}),
                ),
                (
                    "PutSecretValue",
                    json!({"SecretId": name, "SecretString": "later", "ClientRequestToken": "1".repeat(32)}),
                ),
                ("GetSecretValue", json!({"SecretId": name})),
            ),
            false => (
                "ssm",
                (
                    "PutParameter",
                    json!({"Name": name, "Value": "first", "Type": "SecureString"}),
                ),
                (
                    "PutParameter",
                    json!({"Name": name, "Value": "later", "Overwrite": true}),
                ),
                (
                    "GetParameter",
                    json!({"Name": name, "WithDecryption": true}),
                ),
            ),
        };
        if self.send(service, first.0, &first.1).is_none() {
            return;
        }
        self.copy();
        self.snapshot_running();
        if self.send(service, later.0, &later.1).is_none() {
            return;
        }
        let value = Access {
            service,
            probe,
            sign: "later".to_owned(),
            name,
        };
        self.ledger.add(Promise::Holds(value), true);
    }
}

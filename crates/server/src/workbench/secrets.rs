//! Secrets Manager on a bench.

use serde_json::{Value, json};
use strongroom_aws::error::Refusal;

use super::Bench;
use crate::identity::Caller;
use crate::services::{iam, secretsmanager};

impl Bench {
    /// Calls Secrets Manager as the account's root. Returns the output, or the exception's name.
    pub(crate) async fn secrets(
        &self,
        operation: &str,
        input: Value,
    ) -> Result<Value, &'static str> {
        let result = self
            .secrets_as(&self.root(), "us-east-1", operation, input)
            .await;
        result.map_err(|refusal| refusal.exception.name())
    }

    /// Calls Secrets Manager as `caller` in `region`.
    pub(crate) async fn secrets_as(
        &self,
        caller: &Caller,
        region: &str,
        operation: &str,
        input: Value,
    ) -> Result<Value, Refusal> {
        let call = self.json_with(caller, region, &secretsmanager::SERVICE, operation, &input);
        Box::pin(call).await
    }

    /// Creates a secret with a value, and returns its ARN.
    pub(crate) async fn create_secret(&self, name: &str, value: &str) -> String {
        let created = self.secrets("CreateSecret", json!({"Name": name, "SecretString": value}));
        created.await.unwrap()["ARN"].as_str().unwrap().to_owned()
    }

    /// Creates the user `name` if necessary, and replaces its policy with `statements`.
    pub(crate) async fn user_with(&self, name: &str, statements: Value) -> Caller {
        let (root, user) = (self.root(), ("UserName", name));
        let _exists = self
            .query_with(&root, &iam::SERVICE, "CreateUser", &[user])
            .await;
        let policy = json!({"Version": "2012-10-17", "Statement": statements}).to_string();
        let input = [user, ("PolicyName", "p"), ("PolicyDocument", &policy)];
        self.query_with(&root, &iam::SERVICE, "PutUserPolicy", &input)
            .await
            .unwrap();
        self.user(name)
    }
}

//! Secrets Manager on a bench.

use serde_json::{Value, json};
use strongroom_aws::error::Refusal;
use strongroom_core::identity::Caller;

use super::Bench;

impl Bench {
    /// Calls Secrets Manager as the account's root. Returns the output, or the exception's name.
    pub async fn secrets(&self, operation: &str, input: Value) -> Result<Value, &'static str> {
        let result = self
            .secrets_as(&self.root(), "us-east-1", operation, input)
            .await;
        result.map_err(|refusal| refusal.exception.name())
    }

    /// Calls Secrets Manager as `caller` in `region`.
    pub async fn secrets_as(
        &self,
        caller: &Caller,
        region: &str,
        operation: &str,
        input: Value,
    ) -> Result<Value, Refusal> {
        let call = self.json_with(
            caller,
            region,
            self.service("secretsmanager"),
            operation,
            &input,
        );
        Box::pin(call).await
    }

    /// Creates a secret with a value, and returns its ARN.
    pub async fn create_secret(&self, name: &str, value: &str) -> String {
        let created = self.secrets("CreateSecret", json!({"Name": name, "SecretString": value}));
        created.await.unwrap()["ARN"].as_str().unwrap().to_owned()
    }

    /// Creates the user `name` if necessary, and replaces its policy with `statements`.
    pub async fn user_with(&self, name: &str, statements: Value) -> Caller {
        let (root, user) = (self.root(), ("UserName", name));
        let _exists = self
            .query_with(&root, self.service("iam"), "CreateUser", &[user])
            .await;
        let policy = json!({"Version": "2012-10-17", "Statement": statements}).to_string();
        let input = [user, ("PolicyName", "p"), ("PolicyDocument", &policy)];
        self.query_with(&root, self.service("iam"), "PutUserPolicy", &input)
            .await
            .unwrap();
        self.user(name)
    }
}

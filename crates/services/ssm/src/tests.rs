mod access;
mod lists;
mod values;

use serde_json::{Value, json};
use strongroom_core::identity::Caller;

strongroom_workbench::bench!(
    crate::DEFINITION,
    strongroom_service_iam::DEFINITION,
    strongroom_service_kms::DEFINITION
);

type Outcome = Result<Value, &'static str>;

const DENIED: Outcome = Err("AccessDeniedException");

impl Bench {
    async fn ssm_as(&self, caller: &Caller, operation: &str, input: Value) -> Outcome {
        let result = self
            .json_with(caller, "us-east-1", &crate::SERVICE, operation, &input)
            .await;
        result.map_err(|refusal| refusal.exception.name())
    }

    async fn ssm(&self, operation: &str, input: Value) -> Outcome {
        self.ssm_as(&self.root(), operation, input).await
    }

    /// Writes a SecureString, with `changes` to the request, and returns its version.
    async fn put(&self, name: &str, changes: Value) -> Outcome {
        let mut input =
            json!({"Name": name, "Value": "value", "Type": "SecureString", "Overwrite": true});
        input
            .as_object_mut()
            .unwrap()
            .extend(changes.as_object().unwrap().clone());
        Ok(self.ssm("PutParameter", input).await?["Version"].take())
    }

    async fn get(&self, name: &str) -> Outcome {
        let input = json!({"Name": name, "WithDecryption": true});
        Ok(self.ssm("GetParameter", input).await?["Parameter"]["Value"].take())
    }

    /// Returns `member` of each parameter on all pages.
    async fn walk(
        &self,
        caller: &Caller,
        operation: &str,
        mut input: Value,
        member: &str,
    ) -> Value {
        let mut found = Vec::new();
        loop {
            let mut page = self.ssm_as(caller, operation, input.clone()).await.unwrap();
            found.extend(
                page["Parameters"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .map(|it| it[member].clone()),
            );
            input["NextToken"] = page["NextToken"].take();
            if input["NextToken"].is_null() {
                return found.into();
            }
        }
    }
}

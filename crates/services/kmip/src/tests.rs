mod access;
mod cipher;
mod objects;

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};
use strongroom_aws::kmip::{Scalar, Value};
use strongroom_core::identity::Caller;

use crate::clients::CREDENTIAL_PREFIX;
use crate::standard::{name, tag};

strongroom_workbench::bench!(
    crate::DEFINITION,
    strongroom_service_iam::DEFINITION,
    strongroom_service_kms::DEFINITION
);

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const REGION: &str = "us-east-1";

type Outcome = Result<Json, &'static str>;

/// A caller of KMIP operations.
struct Peer<'b>(&'b Bench, Caller);

impl Bench {
    async fn client(&self, name: &str) -> Peer<'_> {
        self.client_with(
            name,
            json!({"Effect": "Allow", "Action": "*", "Resource": "*"}),
        )
        .await
    }

    async fn client_with(&self, name: &str, statement: Json) -> Peer<'_> {
        let mut caller = self.user_with(name, json!([statement])).await;
        caller.access_key_id = CREDENTIAL_PREFIX.to_owned();
        Peer(self, caller)
    }

    async fn iam(&self, operation: &str, input: &[(&str, &str)]) -> strongroom_workbench::Xml {
        self.query_with(
            &self.root(),
            &strongroom_service_iam::SERVICE,
            operation,
            input,
        )
        .await
        .unwrap()
    }

    async fn tagged_client(&self, name: &str, key: &str, value: &str) -> Peer<'_> {
        self.client(name).await;
        self.iam(
            "TagUser",
            &[
                ("UserName", name),
                ("Tags.member.1.Key", key),
                ("Tags.member.1.Value", value),
            ],
        )
        .await;
        self.client(name).await
    }
}

impl Peer<'_> {
    async fn call(&self, operation: &str, input: Json) -> Outcome {
        self.0
            .json_with(&self.1, REGION, &crate::SERVICE, operation, &input)
            .await
            .map_err(|refusal| refusal.exception.name())
    }

    /// Calls an operation on an object. Members that `input` lacks get valid values.
    async fn with(&self, operation: &str, id: &Json, input: Json) -> Outcome {
        let mut all = json!({
            "UniqueIdentifier": id, "Name": "x-a", "Names": [], "ReasonCode": 1, "Data": "",
            "Attribute": attribute("x-a", Scalar::Integer(1)),
            "Parameters": {"BlockCipherMode": 9}, "Iv": STANDARD.encode([0; 12]),
        });
        all.as_object_mut()
            .unwrap()
            .extend(input.as_object().unwrap().clone());
        self.call(operation, all).await
    }

    async fn on(&self, operation: &str, id: &Json) -> Result<(), &'static str> {
        self.with(operation, id, json!({})).await.map(drop)
    }

    /// Creates an AES-256 key, and returns its id.
    async fn create(&self, mut attributes: Vec<Json>) -> Outcome {
        attributes.push(attribute(name::ALGORITHM, Scalar::Enumeration(3)));
        attributes.push(attribute(name::LENGTH, Scalar::Integer(256)));
        let input = json!({"ObjectType": 2, "Attributes": attributes});
        Ok(self.call("Create", input).await?["UniqueIdentifier"].take())
    }

    async fn locate(&self, attributes: Vec<Json>) -> Json {
        let input = json!({"Attributes": attributes});
        self.call("Locate", input).await.unwrap()["UniqueIdentifiers"].take()
    }

    async fn has_state(&self, id: &Json, state: u32) -> bool {
        let input = json!({"Names": ["State", "x-absent"]});
        let response = self.with("GetAttributes", id, input).await.unwrap();
        response["Attributes"] == json!([attribute(name::STATE, Scalar::Enumeration(state))])
    }
}

fn attribute(name: &str, value: impl Into<Value>) -> Json {
    json!({"Name": name, "Value": STANDARD.encode(minicbor::to_vec(value.into()).unwrap())})
}

fn named(text: &str) -> Json {
    let fields = vec![
        (tag::NAME_VALUE, Scalar::Text(text.to_owned())),
        (tag::NAME_TYPE, Scalar::Enumeration(1)),
    ];
    attribute(name::NAME, Value::Structure(fields))
}

fn active() -> Json {
    attribute(name::ACTIVATION_DATE, Scalar::DateTime(0))
}

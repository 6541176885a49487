use std::pin::pin;
use std::sync::Arc;

use serde_json::{Value, json};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::key_stores::{BackingKey, KeyStoreLink, TokenKey};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::TokenSocket;
use strongroom_key_protocol::command::GetStatus;
use strongroom_store::Expect;
use strongroom_token_api::protocol::{Ciphertext, VERSION, append_reply};
use strongroom_workbench::queues::{fill, waits};
use tokio::io::AsyncWriteExt;
use tokio::net::{UnixListener, UnixStream};

use crate::queries::KeyStoreWrites;
use crate::records::{Backend, ConnectionState, KeyStoreRecord, TokenSettings};
use crate::workbench::Bench;

async fn create_key(bench: &Bench, input: Value) -> Value {
    bench.call("CreateKey", &input).await.unwrap()["KeyMetadata"]["KeyId"].clone()
}

/// Returns a bench, a key in a token, and the socket on which the test plays that token.
async fn with_token() -> (Bench, Value, UnixListener) {
    let mut bench = Bench::new().await;
    let (cluster, socket) = (
        "cluster-test".to_owned(),
        bench.log().with_file_name("token"),
    );
    let listener = UnixListener::bind(&socket).unwrap();
    let token = TokenSocket {
        cluster: cluster.clone(),
        account: None,
        socket,
    };
    Arc::get_mut(&mut bench.core).unwrap().settings.tokens = [token].into();
    let id = create_key(&bench, json!({})).await;
    let name = KeyName {
        account: bench.root().account,
        region: "us-east-1".parse().unwrap(),
        id: id.as_str().unwrap().parse().unwrap(),
    };
    let key = bench.core.records.key(&name).unwrap().unwrap();
    let store = KeyStoreRecord {
        account: name.account,
        region: name.region,
        id: "cks-1234567890abcdef0".to_owned(),
        name: "token".to_owned(),
        created: key.record.created,
        state: ConnectionState::Connected,
        error_code: None,
        backend: Backend::Token(TokenSettings {
            cluster,
            trust_anchor: None,
        }),
    };
    let mut record = key.record.clone();
    record.materials[0].token = None;
    record.key_store = Some(KeyStoreLink {
        store: store.id.clone(),
        backing_key: BackingKey::Token(Box::new(TokenKey {
            name: [0; 16],
            public_key: Vec::new(),
            offer: None,
        })),
    });
    let changes = Changes::default()
        .put_key_store(Expect::Absent, &store)
        .put_key(Expect::At(key.version), &record);
    bench.core.records.commit(changes).await.unwrap();
    (bench, id, listener)
}

/// Runs `call` until it waits for the token.
async fn stall(
    token: &UnixListener,
    call: impl Future<Output = Result<Value, &'static str>>,
) -> UnixStream {
    tokio::select! {
        result = call => panic!("the call did not reach the token: {result:?}"),
        accepted = token.accept() => accepted.unwrap().0,
    }
}

/// Sends the token's greeting and its reply to an encryption.
async fn resume(link: &mut UnixStream) {
    let (mut frames, iv, data) = (Vec::new(), vec![0; 12], vec![0; 17]);
    append_reply(&mut frames, &Ok(VERSION));
    append_reply(&mut frames, &Ok(Ciphertext { iv, data }));
    link.write_all(&frames).await.unwrap();
}

#[tokio::test]
async fn re_encrypt_releases_its_turn_in_the_key_process_while_a_key_store_stalls() {
    let (bench, destination, token) = with_token().await;
    let source = create_key(
        &bench,
        json!({"KeySpec": "RSA_2048", "KeyUsage": "ENCRYPT_DECRYPT"}),
    )
    .await;
    let algorithm = "RSAES_OAEP_SHA_256";
    let input = json!({"KeyId": source, "Plaintext": "AA==", "EncryptionAlgorithm": algorithm});
    let input = json!({
        "CiphertextBlob": bench.call("Encrypt", &input).await.unwrap()["CiphertextBlob"],
        "SourceKeyId": source,
        "SourceEncryptionAlgorithm": algorithm,
        "DestinationKeyId": destination,
    });
    let free = || fill(&bench.core.queues.private_keys).len();
    let slots = free();
    let mut call = pin!(bench.call("ReEncrypt", &input));
    assert!(waits(call.as_mut()));
    assert_eq!(free(), slots - 1);
    let mut link = stall(&token, call.as_mut()).await;
    assert_eq!(free(), slots);
    resume(&mut link).await;
    call.await.unwrap();
}

#[tokio::test]
async fn a_call_is_refused_if_access_ended_while_it_waited_for_a_store() {
    let statement = json!({"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "kms:PutKeyPolicy", "Resource": "*"});
    let policy = json!({"Version": "2012-10-17", "Statement": [statement]}).to_string();
    for (operation, mut change, expected) in [
        ("DisableKey", json!({}), "DisabledException"),
        (
            "PutKeyPolicy",
            json!({"Policy": policy}),
            "AccessDeniedException",
        ),
    ] {
        let (bench, key, token) = with_token().await;
        let input = json!({"KeyId": key, "Plaintext": "AA=="});
        let mut call = pin!(bench.call("Encrypt", &input));
        let mut link = stall(&token, call.as_mut()).await;
        change["KeyId"] = key;
        bench.call(operation, &change).await.unwrap();
        resume(&mut link).await;
        assert_eq!(call.await, Err(expected));
    }
}

#[tokio::test]
async fn a_rotation_of_the_domain_key_and_new_keys_do_not_wait_for_each_other() {
    let bench = Bench::new().await;
    let turns = fill(&bench.core.queues.rsa_generation);
    let mut queued = pin!(create_key(
        &bench,
        json!({"KeySpec": "RSA_2048", "KeyUsage": "SIGN_VERIFY"})
    ));
    assert!(waits(queued.as_mut()));
    let epoch = async || {
        bench
            .core
            .key_process
            .call(&GetStatus {})
            .await
            .unwrap()
            .epoch
    };
    let (before, unfinished) = (epoch().await, bench.core.making_token());
    let creating = async {
        while epoch().await == before {}
        create_key(&bench, json!({})).await;
        drop(unfinished);
    };
    tokio::join!(bench.replace_domain_key(), creating);
    drop(turns);
    queued.await;
}

#[tokio::test]
async fn a_revocation_passes_full_queues_and_stops_a_waiting_signature() {
    let bench = Bench::new().await;
    let input = json!({"KeySpec": "ML_DSA_44", "KeyUsage": "SIGN_VERIFY"});
    let made = bench.call("CreateKey", &input).await.unwrap();
    let (key, queues) = (&made["KeyMetadata"]["KeyId"], &bench.core.queues);
    let mut turns = fill(&queues.private_keys);
    let input = json!({"KeyId": key, "Message": "AA==", "SigningAlgorithm": "ML_DSA_SHAKE_256"});
    let mut signing = pin!(bench.call("Sign", &input));
    assert!(waits(signing.as_mut()));
    for queue in [queues.workers.here(), &bench.core.records.commits] {
        turns.extend(fill(queue));
    }
    bench
        .call("DisableKey", &json!({"KeyId": key}))
        .await
        .unwrap();
    drop(turns);
    assert_eq!(signing.await, Err("DisabledException"));
}

#[tokio::test]
async fn import_parameters_are_refused_if_deletion_was_scheduled_during_the_wait() {
    let bench = Bench::new().await;
    let input = json!({"Origin": "EXTERNAL"});
    let made = bench.call("CreateKey", &input).await.unwrap();
    let key = &made["KeyMetadata"]["KeyId"];
    let turns = fill(&bench.core.queues.rsa_generation);
    let input = json!({"KeyId": key, "WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"});
    let mut asking = pin!(bench.call("GetParametersForImport", &input));
    assert!(waits(asking.as_mut()));
    let deletion = json!({"KeyId": key});
    bench.call("ScheduleKeyDeletion", &deletion).await.unwrap();
    drop(turns);
    assert_eq!(asking.await, Err("KMSInvalidStateException"));
}

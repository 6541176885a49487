//! The health conditions that only code with the domain's keys can provoke.

use strongroom_core::audit::outbox;
use strongroom_core::storage::repository::Changes;
use strongroom_health::{Condition, Finding};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::{LONG, start_again};
use crate::http::operators;

/// Sends `request`, and returns everything that arrives until the server closes the connection.
async fn exchange(mut stream: impl AsyncRead + AsyncWrite + Unpin, request: &[u8]) -> String {
    stream.write_all(request).await.unwrap();
    let mut response = String::new();
    let reading = tokio::time::timeout(LONG, stream.read_to_string(&mut response));
    reading.await.unwrap().unwrap();
    response
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_undecodable_outbox_record_appears_in_status_and_metrics() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    let (server, _engine) = start_again(&data).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(operators::serve(server.clone(), listener));

    let core = server.core().unwrap();
    let event_id = "ffffffff-0000-4000-8000-000000000000";
    let changes = Changes::default().put_outbox(event_id, b"\x02 no record");
    core.records.commit(changes).await.unwrap();
    outbox::empty(&core, &core.audit, &core.outbox)
        .await
        .unwrap();
    drop(core);

    let findings = server.health();
    let is_lost = |finding: &Finding| finding.condition == Condition::AuditRecordsLost;
    assert!(findings.iter().any(is_lost), "{findings:?}");

    let stream = TcpStream::connect(address).await.unwrap();
    let metrics = exchange(stream, b"GET /metrics HTTP/1.0\r\n\r\n").await;
    let sample = "{condition=\"audit_records_lost\",severity=\"critical\"} 1\n";
    assert!(metrics.contains(sample), "{metrics}");
    server.close().await;
}

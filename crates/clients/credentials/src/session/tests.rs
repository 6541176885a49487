use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize};

use strongroom_base::{Instant, Secret};

use super::*;

/// Issues sessions of an hour, whose access key ID is the number of the attempt.
#[derive(Default)]
struct Server {
    seconds: AtomicI64,
    attempts: AtomicUsize,
    refuses: AtomicBool,
}

impl Clock for Server {
    fn now(&self) -> UnixMillis {
        UnixMillis(self.seconds.load(SeqCst) * 1000)
    }

    fn monotonic(&self) -> Instant {
        strongroom_base::Env::system().clock.monotonic()
    }
}

impl Issuer for Arc<Server> {
    async fn issue(&self) -> Result<Session, RequestError> {
        let attempt = self.attempts.fetch_add(1, SeqCst) + 1;
        tokio::task::yield_now().await;
        if self.refuses.load(SeqCst) {
            return Err(RequestError::Credentials);
        }
        let credentials = Credentials {
            access_key_id: attempt.to_string(),
            secret_access_key: Secret::new(Vec::new()),
            session_token: None,
        };
        Ok(Session {
            credentials: Arc::new(credentials),
            expiration: self.now().plus(Duration::from_secs(3600)),
        })
    }
}

fn source() -> Renewing<Arc<Server>> {
    let server = Arc::new(Server::default());
    Renewing::new(server.clone(), server)
}

#[tokio::test]
async fn a_session_is_renewed_halfway_and_outlasts_failed_renewals() {
    let source = source();
    for (seconds, refuses, used, attempts) in [
        (0, false, Some("1"), 1),
        (1799, false, Some("1"), 1),
        (1800, false, Some("2"), 2),
        (3600, true, Some("2"), 3),
        (3629, true, Some("2"), 3),
        (3630, true, Some("2"), 4),
        (5400, true, None, 5),
        (5401, false, Some("6"), 6),
    ] {
        source.issuer.seconds.store(seconds, SeqCst);
        source.issuer.refuses.store(refuses, SeqCst);
        let credentials = source.credentials().await.ok();
        let id = credentials.as_ref().map(|key| key.access_key_id.as_str());
        assert_eq!(
            (id, source.issuer.attempts.load(SeqCst)),
            (used, attempts),
            "{seconds}"
        );
    }
}

#[tokio::test]
async fn concurrent_calls_share_a_session_and_its_replacement() {
    let source = source();
    let (first, second) = tokio::join!(source.credentials(), source.credentials());
    for refused in [first.unwrap(), second.unwrap()] {
        assert_eq!(refused.access_key_id, "1");
        source.discard(&refused);
        assert_eq!(source.credentials().await.unwrap().access_key_id, "2");
    }
}

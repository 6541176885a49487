//! Paths and tokens of the Vault listener. The input is a method and a target on two lines, or a
//! token.

use strongroom_aws::sigv4::BearerToken;
use strongroom_service_vault::route::{KvRoute, Route};

use crate::split::text;

pub(crate) fn run(data: &[u8]) {
    let Some(text) = text(data) else { return };
    let mut lines = text.lines();
    let (first, second) = (lines.next().unwrap_or_default(), lines.next());
    if let (Ok(method), Some(Ok(uri))) = (first.parse(), second.map(str::parse))
        && let Ok(route) = Route::parse(&method, &uri)
    {
        check_route(route);
    }
    if let Some(token) = BearerToken::parse(first) {
        assert_eq!(token.encode().expose(), first);
    }
}

/// With a colon, a name could be an ARN of another account.
fn check_route(route: Route) {
    let name = match route {
        Route::LogIn | Route::LookUpToken | Route::RenewToken | Route::Kv(KvRoute::Mounts) => {
            return;
        }
        Route::Kv(
            KvRoute::Mount(name)
            | KvRoute::Read(name, _)
            | KvRoute::Metadata(name)
            | KvRoute::List(name)
            | KvRoute::Write(name)
            | KvRoute::DeleteCurrent(name)
            | KvRoute::DeleteVersions(name)
            | KvRoute::Remove(name)
            | KvRoute::Undelete(name),
        ) => name,
    };
    assert!((1..=512).contains(&name.len()) && name.is_ascii());
    assert!(!name.contains([':', '!', '%', ' ', '\0']));
}

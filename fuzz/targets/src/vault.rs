//! Paths, tokens and ciphertexts of the Vault listener. The input is a method and a target on two
//! lines, a token, or a ciphertext as text or as bytes.

use strongroom_aws::sigv4::BearerToken;
use strongroom_aws::transit::{key_name, split_version};
use strongroom_service_kms::transit::Parts;
use strongroom_service_vault::route::{KvRoute, MountRoute, Route, TransitRoute};

use crate::split::text;

pub(crate) fn run(data: &[u8]) {
    check_envelope(data);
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
    if let Some((version, rest)) = split_version(first) {
        let canonical = format!("vault:v{version}:{rest}");
        assert!(version > 0 && first.ends_with(rest));
        assert_eq!(split_version(&canonical), Some((version, rest)));
    }
}

/// No byte of a ciphertext may be outside its parts, because only those are authenticated.
fn check_envelope(data: &[u8]) {
    let Some(parts) = Parts::of(data) else { return };
    match parts.content {
        None => assert_eq!(parts.wrapped, data),
        Some(content) => {
            let length = u16::try_from(parts.wrapped.len()).unwrap().to_be_bytes();
            assert_eq!([&[2][..], &length, parts.wrapped, content].concat(), data);
        }
    }
}

/// With a colon, a name could be an ARN of another account.
fn check_route(route: Route) {
    let name = match route {
        Route::LogIn
        | Route::LookUpToken
        | Route::RenewToken
        | Route::RevokeToken
        | Route::Mounts(MountRoute::List)
        | Route::Transit(TransitRoute::Random(_) | TransitRoute::Hash(_)) => {
            return;
        }
        Route::Mounts(MountRoute::Find(path)) => path.split('/').take(1).collect(),
        Route::Transit(TransitRoute::List(prefix)) => prefix.chars().take(512).collect(),
        Route::Transit(TransitRoute::Key { name, alias, .. }) => {
            let prefix = alias.strip_suffix(&name.replace('.', "//")).unwrap();
            assert_eq!(key_name(prefix, &alias), Some(name));
            assert!(alias.starts_with("alias/") && !alias.starts_with("alias/aws/"));
            assert!(
                !alias.contains("/-v") || alias.contains("//-v"),
                "the alias of a version"
            );
            alias
        }
        Route::Kv(
            KvRoute::Read(name, _)
            | KvRoute::Metadata(name)
            | KvRoute::List(name)
            | KvRoute::Write(name)
            | KvRoute::DeleteCurrent(name)
            | KvRoute::DeleteVersions(name)
            | KvRoute::Patch(name)
            | KvRoute::Destroy(name)
            | KvRoute::Configure(name)
            | KvRoute::PatchMetadata(name)
            | KvRoute::Remove(name)
            | KvRoute::Undelete(name),
        ) => name,
    };
    assert!((1..=512).contains(&name.len()) && name.is_ascii());
    assert!(!name.contains([':', '!', '%', ' ', '\0']));
}

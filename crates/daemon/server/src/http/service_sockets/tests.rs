use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};

use super::{Reach, SERVICE_SOCKETS_MAX, ServiceSocket, bind_all, listen};

fn private_folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::set_permissions(folder.path(), Permissions::from_mode(0o700)).unwrap();
    folder
}

#[tokio::test]
async fn a_socket_is_its_users_own() {
    let folder = private_folder();
    let path = folder.path().join("s3.sock");
    let socket = ServiceSocket::bind("s3.amazonaws.com", &path).unwrap();
    assert_eq!(
        fs::metadata(&path).unwrap().permissions().mode() & 0o777,
        0o600
    );
    let connecting = tokio::net::UnixStream::connect(&path);
    let (accepted, connected) = tokio::join!(socket.accept(), connecting);
    accepted.unwrap();
    connected.unwrap();
    // Binding fails while a server still listens on the socket, but replaces a stale socket.
    let refused = ServiceSocket::bind("s3.amazonaws.com", &path).unwrap_err();
    assert!(
        refused
            .to_string()
            .ends_with("another process is already listening on it"),
        "{refused}"
    );
    drop(socket);
    ServiceSocket::bind("s3.amazonaws.com", &path).unwrap();
}

#[tokio::test]
async fn a_missing_folder_is_created_for_the_user_alone() {
    let volume = tempfile::tempdir().unwrap();
    fs::set_permissions(volume.path(), Permissions::from_mode(0o2777)).unwrap();
    let folder = volume.path().join("sockets");
    ServiceSocket::bind("s3.amazonaws.com", &folder.join("s3.sock")).unwrap();
    assert_eq!(fs::metadata(&folder).unwrap().mode() & 0o777, 0o700);
}

#[tokio::test]
async fn what_others_could_reach_or_is_no_socket_is_refused() {
    let folder = private_folder();
    let open = folder.path().join("open");
    fs::create_dir(&open).unwrap();
    fs::set_permissions(&open, Permissions::from_mode(0o710)).unwrap();
    fs::write(folder.path().join("store.db"), "precious").unwrap();
    let long = "x".repeat(108);
    for (principal, name, expected) in [
        ("s3.amazonaws.com", "open/s3.sock", "and have mode 0700"),
        (
            "s3.amazonaws.com",
            "store.db",
            "the path exists and is not a socket",
        ),
        (
            "s3.amazonaws.com",
            &long,
            "the path is too long for a Unix socket",
        ),
        (
            "s3.amazonaws.com",
            "absent/folder/s3.sock",
            "No such file or directory (os error 2)",
        ),
        ("s3", "s3.sock", "no service has this name"),
        (
            "arn:aws:iam::000000000000:root",
            "s3.sock",
            "no service has this name",
        ),
    ] {
        let error = ServiceSocket::bind(principal, &folder.path().join(name)).unwrap_err();
        assert!(error.to_string().ends_with(expected), "{name}: {error}");
    }
    assert_eq!(
        fs::read(folder.path().join("store.db")).unwrap(),
        b"precious"
    );
    let one = ("s3.amazonaws.com".to_owned(), folder.path().join("s"));
    let many = vec![one; SERVICE_SOCKETS_MAX + 1];
    assert_eq!(
        bind_all(&many).unwrap_err().to_string(),
        "more than 32 services"
    );
}

#[tokio::test]
async fn a_group_is_let_in_only_where_the_folder_is_for_it_alone() {
    let folder = private_folder();
    let path = folder.path().join("front-end.sock");
    for (mode, owner, group) in [
        (0o700, Some(0o600), Some(0o660)),
        (0o2750, None, Some(0o660)),
        (0o770, None, None),
        (0o755, None, None),
    ] {
        fs::set_permissions(folder.path(), Permissions::from_mode(mode)).unwrap();
        for (reach, expected) in [(Reach::Owner, owner), (Reach::Group, group)] {
            let listener = listen(&path, reach);
            let found = listener.as_ref().ok().map(|_| {
                let found = fs::metadata(&path).unwrap();
                assert_eq!(found.gid(), fs::metadata(folder.path()).unwrap().gid());
                found.mode() & 0o777
            });
            assert_eq!(found, expected, "{mode:o} {reach:?} {listener:?}");
        }
    }
}

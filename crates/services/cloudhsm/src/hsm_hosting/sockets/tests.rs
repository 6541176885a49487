use std::os::unix::fs::PermissionsExt;

use rustix::io::Errno;
use rustix::net::{RecvFlags, connect, recv};

use super::*;

#[test]
fn pending_connections_are_closed() {
    let folder = tempfile::tempdir().unwrap();
    let mut socket = Socket::for_hsm(folder.path(), "cluster-a", "hsm-a").unwrap();
    socket.publish().unwrap();
    let clients = [(); 3].map(|()| {
        let flags = SocketFlags::CLOEXEC;
        let client = socket_with(AddressFamily::UNIX, SocketType::SEQPACKET, flags, None).unwrap();
        connect(&client, &SocketAddrUnix::new(&socket.public_path).unwrap()).unwrap();
        client
    });
    let receive =
        |client: &OwnedFd| recv(client, &mut [0_u8], RecvFlags::DONTWAIT).map(|(_, length)| length);
    assert_eq!(clients.each_ref().map(receive), [Err(Errno::AGAIN); 3]);
    socket.reject_pending();
    assert_eq!(clients.each_ref().map(receive), [Ok(0); 3]);
}

#[test]
fn private_files_of_an_earlier_version_are_shared_unless_edited() {
    let sockets = tempfile::tempdir().unwrap();
    let folder = sockets.path().join("cluster-a");
    fs::create_dir(&folder).unwrap();
    fs::set_permissions(&folder, fs::Permissions::from_mode(0o700)).unwrap();
    strongroom_store::replace_file(&folder, TRUST_ANCHOR_FILE, b"certificate").unwrap();
    strongroom_store::replace_file(&folder, CONFIGURATION_FILE, b"edited").unwrap();
    let mut socket = Socket::for_hsm(sockets.path(), "cluster-a", "hsm-a").unwrap();
    socket
        .write_client_files("cluster-a", "certificate")
        .unwrap();
    socket.publish().unwrap();
    let mode = |name| fs::metadata(folder.join(name)).unwrap().mode() & 0o777;
    let modes = [".", "hsm-a.sock", TRUST_ANCHOR_FILE, CONFIGURATION_FILE].map(mode);
    assert_eq!(modes, [0o750, 0o660, 0o640, 0o600]);
    assert_eq!(
        fs::read(folder.join(CONFIGURATION_FILE)).unwrap(),
        b"edited"
    );
}

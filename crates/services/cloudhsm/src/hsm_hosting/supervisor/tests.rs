use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType, connect, socket_with};

use super::*;

#[tokio::test]
async fn clients_of_an_hsm_that_cannot_start_are_disconnected_as_they_arrive() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("hsm.sock");
    let mut socket = Socket::private(path.clone()).unwrap();
    socket.publish().unwrap();
    let clients = async {
        for _ in 0..3 {
            let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
            let client =
                socket_with(AddressFamily::UNIX, SocketType::SEQPACKET, flags, None).unwrap();
            connect(&client, &SocketAddrUnix::new(&path).unwrap()).unwrap();
            let client = UnixDatagram::from_std(client.into()).unwrap();
            assert_eq!(client.recv(&mut [0]).await.unwrap(), 0);
        }
    };
    tokio::select! {
        () = clients => {}
        never = reject_connections(&socket) => match never {},
    }
}

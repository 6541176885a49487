//! A request to unlock a disk: its path, a line break and its body. Only a point on the curve is
//! accepted, a second JSON parser reads the same point, and a name cannot leave its aliases.

use http::Method;
use serde_json::Value;
use strongroom_crypto::ec::from_number;
use strongroom_crypto::signature::Curve;
use strongroom_service_disks::{Action, Point, Route};

/// A request of clevis.
const GENUINE: &[u8] = include_bytes!("../../seeds/tang/recover");

pub(crate) fn run(data: &[u8]) {
    let mut parts = data.splitn(2, |byte| *byte == b'\n');
    let path = String::from_utf8_lossy(parts.next().unwrap_or_default());
    let body = parts.next().unwrap_or_default();
    assert!(Route::parse(&Method::PUT, &path, body).is_err());
    let routes = [Method::GET, Method::POST].map(|method| Route::parse(&method, &path, body));
    assert!(data != GENUINE || routes[1].is_ok());
    for route in routes.into_iter().flatten() {
        let prefix = format!("/disks/{}/{}/{}/", route.account, route.region, route.name);
        let rest = path.strip_prefix(&prefix).unwrap();
        assert!(!route.name.is_empty() && !route.name.contains(['/', '.', '%']));
        match route.action {
            Action::Advertise(None) => assert!(["adv", "adv/"].contains(&rest)),
            Action::Advertise(Some(signer)) => assert_eq!(rest, format!("adv/{signer}")),
            Action::Recover(thumbprint, point) => {
                assert_eq!(rest, format!("rec/{thumbprint}"));
                check_point(&point, body);
            }
        }
    }
}

fn check_point(point: &Point, body: &[u8]) {
    let written = point.exchange_jwk();
    assert_eq!(Point::parse(written.as_bytes()).as_ref(), Some(point));
    assert_eq!(Point::from_spki(&point.spki()).as_ref(), Some(point));
    if let Ok(sent) = serde_json::from_slice::<Value>(body) {
        let written: Value = serde_json::from_str(&written).unwrap();
        for name in ["kty", "crv", "x", "y"] {
            assert_eq!(sent[name], written[name]);
        }
    }
    let pair = from_number(Curve::P521, &[7]).unwrap();
    let product = pair.multiply(&point.spki()).unwrap();
    let shared = pair.agree(&point.spki()).unwrap();
    assert_eq!(product.expose()[1..=66], shared.expose()[..]);
}

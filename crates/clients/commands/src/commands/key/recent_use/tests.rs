use serde_json::json;

use super::merge;

#[test]
fn pages_give_the_newest_call_of_each_caller_and_all_reasons() {
    let call = |principal: &str, failed: bool, time: u32| json!({"Principal": principal, "Failed": failed, "Time": time});
    let pages = [
        json!({"StartTime": 1, "Callers": [call("busy", false, 9)], "IncompleteReasons": ["a"], "NextMarker": "m"}),
        json!({"Callers": [call("busy", false, 5), call("rare", false, 2), call("busy", true, 7)], "IncompleteReasons": ["a", "b"]}),
    ];
    let callers = [
        call("busy", false, 9),
        call("busy", true, 7),
        call("rare", false, 2),
    ];
    let expected = json!({"StartTime": 1, "Callers": callers, "IncompleteReasons": ["a", "b"]});
    assert_eq!(merge(&pages), expected);
}

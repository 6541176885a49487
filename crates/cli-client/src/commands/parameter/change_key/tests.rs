use serde_json::{Value, json};

use super::{ATTEMPTS_MAX, SECURE, store_again};
use crate::Failed;

/// Changes the key while another writer precedes the first `races` writes. Returns the outcome, and
/// the value of each version.
fn check(races: usize) -> (Result<u64, String>, Vec<String>) {
    let (mut values, mut raced) = (vec!["first".to_owned()], 0);
    let mut client = |operation: &'static str, input: &Value| -> Result<Value, Failed> {
        if operation == "GetParameter" {
            let selector = input["Name"].as_str().unwrap().split_once(':');
            let number = selector.map_or(values.len(), |(_, number)| number.parse().unwrap());
            let value = &values[number - 1];
            return Ok(json!({"Parameter": {"Type": SECURE, "Version": number, "Value": value}}));
        }
        if raced < races {
            raced += 1;
            values.push(format!("other {raced}"));
        }
        values.push(input["Value"].as_str().unwrap().to_owned());
        Ok(json!({"Version": values.len()}))
    };
    let outcome = store_again(&mut client, "p", "alias/new").map_err(|error| error.to_string());
    (outcome, values)
}

#[test]
fn the_value_of_a_concurrent_writer_stays_current_or_is_named() {
    for (races, version, value) in [(0, 2, "first"), (1, 4, "other 1"), (2, 6, "other 2")] {
        let (outcome, values) = check(races);
        assert_eq!(outcome, Ok(version));
        assert_eq!(values.last().unwrap(), value);
    }
    let (outcome, values) = check(ATTEMPTS_MAX);
    let displaced = format!("p:{} ", values.len() - 1);
    assert!(outcome.unwrap_err().contains(&displaced));
}

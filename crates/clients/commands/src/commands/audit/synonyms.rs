//! The further names under which a search has looked, as people know them. The log has the handle
//! of an HSM key in decimal, but every command shows it as a hexadecimal reference.

use strongroom_base::id::key_reference;

pub(super) struct Synonyms {
    pub shown: Vec<String>,
    /// Whether there are any, and all of them name HSM keys.
    pub are_hsm_keys: bool,
}

impl Synonyms {
    /// `key` is the value of `--key`.
    pub(super) fn new(key: Option<&str>, names: &[String]) -> Self {
        // The decimal spelling of a typed reference is no further name.
        let typed = key.and_then(|key| u64::from_str_radix(key.strip_prefix("0x")?, 16).ok());
        let typed = typed.map(|handle| handle.to_string());
        let further = names.iter().filter(|name| typed.as_ref() != Some(*name));
        let are_hsm_keys =
            !names.is_empty() && further.clone().all(|name| hsm_reference(name).is_some());
        let shown = further.map(|name| hsm_reference(name).unwrap_or_else(|| name.clone()));
        Self {
            shown: shown.collect(),
            are_hsm_keys,
        }
    }
}

/// Returns `CLUSTER/REFERENCE`, which `--key` accepts, for the log's `CLUSTER/HANDLE`.
fn hsm_reference(name: &str) -> Option<String> {
    let (cluster, handle) = name.split_once('/')?;
    let handle: u64 = handle.parse().ok()?;
    cluster
        .starts_with("cluster-")
        .then(|| format!("{cluster}/{}", key_reference(handle)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_hsm_keys_are_shown_in_hexadecimal() {
        let reference = "cluster-a/0x00000000000000ff";
        for (key, names, shown, are_hsm_keys) in [
            ("records", vec!["cluster-a/255"], vec![reference], true),
            ("0xff", vec!["255"], vec![], true),
            (
                "a",
                vec!["cluster-a/255", "alias/255"],
                vec![reference, "alias/255"],
                false,
            ),
            ("a", vec!["111122223333"], vec!["111122223333"], false),
            ("a", vec![], vec![], false),
        ] {
            let names = Vec::from_iter(names.into_iter().map(str::to_owned));
            let synonyms = Synonyms::new(Some(key), &names);
            assert_eq!(synonyms.shown, shown, "{names:?}");
            assert_eq!(synonyms.are_hsm_keys, are_hsm_keys, "{names:?}");
        }
    }
}

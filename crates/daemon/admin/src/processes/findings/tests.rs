use strongroom_health::Condition::{NoSecretMemory, SecretMemoryExhausted};

use super::{ROOT_KEYS_SECRET, SECRET_MEMORY, secret_memory};

#[test]
fn keys_that_root_can_read_are_reported() {
    // For each process, whether its root keys and all its keys are in secret memory.
    for (processes, expected) in [
        (&[(true, true), (true, true)][..], None),
        (&[(false, false), (false, false)], Some(NoSecretMemory)),
        (&[(true, false)], Some(SecretMemoryExhausted)),
        (&[(true, true), (false, false)], Some(SecretMemoryExhausted)),
    ] {
        let protections = processes
            .iter()
            .flat_map(|(root, all)| [(ROOT_KEYS_SECRET, *root), (SECRET_MEMORY, *all)])
            .map(|(name, is_held)| (name.to_owned(), is_held));
        let finding = secret_memory(&protections.collect::<Vec<_>>());
        assert_eq!(finding.map(|it| it.condition), expected, "{processes:?}");
    }
}

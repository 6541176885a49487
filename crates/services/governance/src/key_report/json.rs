//! The report as one JSON object, with a line for each entry.

use serde::Serialize;

use super::findings::Finding;
use super::model::{
    CredentialEntry, Format, HsmClusterEntry, HsmKeyEntry, KeyEntry, NOTES, ResourceEntry, Scope,
    Section, SlotEntry, Summary,
};

pub(super) struct Json;

impl Format for Json {
    fn begin(&self, scope: &Scope) -> String {
        format!(
            "{{\"report\":{},\n\"notes\":{},\n",
            text(scope),
            text(&NOTES)
        )
    }

    fn key(&self, index: usize, key: &KeyEntry) -> String {
        element(index, key)
    }

    fn section(&self, section: Section) -> &'static str {
        match section {
            Section::Keys => "\"keys\":[",
            Section::Credentials => "\n],\n\"credentials\":[",
            Section::Secrets => "\n],\n\"secrets\":[",
            Section::Parameters => "\n],\n\"parameters\":[",
            Section::KmipSpaces => "\n],\n\"kmip_spaces\":[",
            Section::HsmClusters => "\n],\n\"hsm_clusters\":[",
            Section::HsmKeys => "\n],\n\"hsm_keys\":[",
            Section::OpenRoles => "\n],\n\"open_roles\":[",
        }
    }

    fn resource(&self, _: Section, index: usize, resource: &ResourceEntry) -> String {
        element(index, resource)
    }

    fn credential(&self, index: usize, credential: &CredentialEntry) -> String {
        element(index, credential)
    }

    fn hsm_cluster(&self, index: usize, cluster: &HsmClusterEntry) -> String {
        element(index, cluster)
    }

    fn hsm_key(&self, index: usize, key: &HsmKeyEntry) -> String {
        element(index, key)
    }

    fn slots(&self, slots: &[SlotEntry]) -> String {
        let entries = slots.iter().enumerate();
        let entries: String = entries.map(|(index, slot)| element(index, slot)).collect();
        format!("\n],\n\"unseal_slots\":[{entries}")
    }

    fn end(&self, _: &Scope, summary: &Summary, gaps: &[Finding]) -> String {
        format!(
            "\n],\n\"omissions\":{},\n\"summary\":{}}}\n",
            text(&gaps),
            text(summary)
        )
    }
}

pub(super) fn text(value: &impl Serialize) -> String {
    // Only a map whose keys are not strings could fail, and the report has none.
    serde_json::to_string(value).unwrap_or_default()
}

fn element(index: usize, value: &impl Serialize) -> String {
    format!("{}\n{}", if index == 0 { "" } else { "," }, text(value))
}

//! The ready templates, and the URLs that need them. Each length is below its service's limit.

const READY: [(&str, &str); 7] = [
    (
        "slack",
        r#"{"text": "{{text|slack|39000}}", "mrkdwn": false}"#,
    ),
    // Slack's imitators ignore `mrkdwn`, and notify every @name outside a code block.
    ("mattermost", r#"{"text": "```\n{{text|code|4900}}\n```"}"#),
    // Unlike a TextBlock, a TextRun has no Markdown.
    (
        "teams",
        r#"{"type": "message", "attachments": [{
            "contentType": "application/vnd.microsoft.card.adaptive",
            "content": {"type": "AdaptiveCard", "version": "1.2", "body": [{
                "type": "RichTextBlock",
                "inlines": [{"type": "TextRun", "text": "{{text|12000}}"}]}]}}]}"#,
    ),
    (
        "discord",
        r#"{"content": "```\n{{text|code|1990}}\n```", "allowed_mentions": {"parse": []}}"#,
    ),
    ("ntfy", "{{text|4000}}"),
    (
        "pagerduty",
        r#"{"routing_key": "{{token}}", "event_action": "{{action}}", "dedup_key": "{{key|255}}",
            "payload": {"summary": "{{subject|1024}}", "source": "{{server}}",
                "severity": "{{severity}}", "timestamp": "{{time}}",
                "custom_details": {"text": "{{text}}"}}}"#,
    ),
    // The labels identify an alert, and Alertmanager drops the empty ones. Without `endsAt`, the
    // alerts of a server that has stopped would be resolved.
    (
        "alertmanager",
        r#"[{"labels": {"alertname": "{{name}}", "severity": "{{severity}}", "key": "{{key}}",
                "site": "{{site}}", "node": "{{node}}"},
            "annotations": {"summary": "{{subject}}", "description": "{{text}}"},
            "startsAt": "{{time}}", "endsAt": "{{expiry}}"}]"#,
    ),
];
/// The length of the ID in Mattermost's URLs. The token in those of Rocket.Chat is longer.
const HOOK_ID_LENGTH: usize = 26;

pub(super) fn named(name: &str) -> Option<&'static str> {
    READY
        .iter()
        .find(|(known, _)| *known == name)
        .map(|(_, body)| *body)
}

/// Returns the names of the ready templates, as a list for people.
pub fn ready_names() -> String {
    READY.map(|(name, _)| name).join(", ")
}

/// Returns the name of the ready template for a URL, if the URL reveals its service.
pub fn ready_for(host: &str, path: &str) -> Option<&'static str> {
    let (host, path) = (host.to_ascii_lowercase(), path.trim_end_matches('/'));
    let is_in = |domains: &[&str]| {
        let mut subdomains = domains
            .iter()
            .filter_map(|domain| host.strip_suffix(domain));
        subdomains.any(|subdomain| subdomain.is_empty() || subdomain.ends_with('.'))
    };
    let is_hook = path
        .strip_prefix("/hooks/")
        .and_then(|rest| rest.rsplit('/').next())
        .is_some_and(|id| {
            id.len() >= HOOK_ID_LENGTH && id.bytes().all(|byte| byte.is_ascii_alphanumeric())
        });
    let is_discord = is_in(&["discord.com", "discordapp.com"]);
    let services = [
        ("slack", is_in(&["hooks.slack.com", "hooks.slack-gov.com"])),
        (
            "mattermost",
            is_hook || is_discord && path.ends_with("/slack"),
        ),
        ("discord", is_discord),
        (
            "teams",
            is_in(&[
                "webhook.office.com",
                "logic.azure.com",
                "api.powerplatform.com",
            ]),
        ),
        ("ntfy", host.starts_with("ntfy.")),
        ("pagerduty", is_in(&["pagerduty.com"])),
        ("alertmanager", path.ends_with("/api/v2/alerts")),
    ];
    services
        .into_iter()
        .find_map(|(name, is_meant)| is_meant.then_some(name))
}

//! Sessions end with their sources. Every token is issued by STS, and verified as a request's is.

use std::time::Duration;

use serde_json::{Value, json};
use strongroom_aws::sigv4::Credentials;
use strongroom_core::identity::Caller;
use strongroom_core::identity::ended_sessions::{self, End, SESSION_MAX, Source};
use strongroom_core::storage::records::PoliciesRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_service_iam::{SERVICE as IAM, recovery, sts};
use strongroom_store::{Marker, StoreVersion, Table};
use strongroom_workbench::people;

use super::{Team, change, check};

const ACCOUNT: &str = "000000000000";
const OTHER_ACCOUNT: &str = "111122223333";

/// An access key or a session.
#[derive(Clone)]
struct Keys {
    id: String,
    secret: String,
    token: Option<String>,
}

fn policy(statement: Value) -> String {
    json!({"Version": "2012-10-17", "Statement": statement}).to_string()
}

fn trusting(principal: &str) -> String {
    policy(json!({"Effect": "Allow", "Principal": {"AWS": principal}, "Action": "sts:AssumeRole"}))
}

fn role_arn(name: &str) -> String {
    let account = if name == "far" {
        OTHER_ACCOUNT
    } else {
        ACCOUNT
    };
    format!("arn:aws:iam::{account}:role/{name}")
}

impl Team {
    /// The members of `shop`, Dave and Erin, can assume `first` and another account's `far`. The
    /// role `second` trusts `first`, and reads a secret.
    async fn with_roles(version: StoreVersion) -> Self {
        let team = Self::new().await;
        team.set_version(version).await;
        team.root("AddPrincipal", json!({"Type": "group", "Name": "shop"}))
            .await;
        team.iam("CreateUser", &[("UserName", "erin")]).await;
        for user in ["dave", "erin"] {
            team.member("AddGroupMember", user).await;
        }
        let resources = ["first", "far"].map(role_arn);
        let document = policy(json!([
            {"Effect": "Allow", "Action": "sts:AssumeRole", "Resource": resources},
            {"Effect": "Allow", "Action": "sts:GetFederationToken", "Resource": "*"},
        ]));
        let (group, name) = (("GroupName", "shop"), ("PolicyName", "sts"));
        team.iam(
            "PutGroupPolicy",
            &[group, name, ("PolicyDocument", &document)],
        )
        .await;
        for (name, trusted) in [("first", ACCOUNT), ("second", &role_arn("first"))] {
            let trust = trusting(trusted);
            let parameters = [("RoleName", name), ("AssumeRolePolicyDocument", &trust)];
            team.iam("CreateRole", &parameters).await;
        }
        let far = team.bench.entity(OTHER_ACCOUNT, "/", "far", "AROA");
        let trust = trusting(&format!("arn:aws:iam::{ACCOUNT}:root"));
        let far = people::role(far, PoliciesRecord::default(), &trust);
        team.bench.store(&far).await;
        let mut input = change("secret", "shop/db");
        input["Principal"] = "second".into();
        team.root("AllowAccess", input).await;
        team
    }

    async fn set_version(&self, version: StoreVersion) {
        let records = &self.bench.core.records;
        let finalized = records.setting_marker(Marker::Finalized(version));
        records.commit(finalized.unwrap()).await.unwrap();
    }

    async fn member(&self, operation: &str, user: &str) -> Value {
        self.root(operation, json!({"Group": "shop", "User": user}))
            .await
    }

    async fn new_key(&self, user: Option<&str>) -> Keys {
        let parameters = Vec::from_iter(user.map(|name| ("UserName", name)));
        let root = self.bench.root();
        let answer = self
            .bench
            .query_with(&root, &IAM, "CreateAccessKey", &parameters);
        let answer = answer.await.unwrap();
        Keys {
            id: answer.one("AccessKeyId").to_owned(),
            secret: answer.one("SecretAccessKey").to_owned(),
            token: None,
        }
    }

    async fn caller(&self, keys: &Keys) -> Option<Caller> {
        let credentials = Credentials {
            access_key_id: &keys.id,
            secret_access_key: keys.secret.as_bytes(),
            session_token: keys.token.as_deref(),
        };
        self.bench.signed(&credentials).await.unwrap()
    }

    /// Starts a session of the caller ("own"), of a federated user ("federated") or of a role.
    async fn start(&self, keys: &Keys, kind: &str) -> Keys {
        let (caller, arn) = (self.caller(keys).await.unwrap(), role_arn(kind));
        let (operation, parameters) = match kind {
            "own" => ("GetSessionToken", vec![("DurationSeconds", "129600")]),
            "federated" => ("GetFederationToken", vec![("Name", "guest")]),
            _ => (
                "AssumeRole",
                vec![("RoleArn", arn.as_str()), ("RoleSessionName", "job")],
            ),
        };
        let service = sts::DEFINITION.service;
        let answer = self
            .bench
            .query_with(&caller, service, operation, &parameters);
        let answer = answer.await.unwrap();
        Keys {
            id: answer.one("AccessKeyId").to_owned(),
            secret: answer.one("SecretAccessKey").to_owned(),
            token: Some(answer.one("SessionToken").to_owned()),
        }
    }

    /// Returns the key of `user`, and its own, federated, first, second and far sessions.
    async fn start_all(&self, user: &str) -> (Keys, [Keys; 5]) {
        let key = self.new_key(Some(user)).await;
        let own = self.start(&key, "own").await;
        let first = self.start(&own, "first").await;
        let second = self.start(&first, "second").await;
        let federated = self.start(&key, "federated").await;
        let far = self.start(&key, "far").await;
        (key, [own, federated, first, second, far])
    }

    /// Returns `+` for each valid session, and `-` for any other.
    async fn validity(&self, sessions: &[Keys]) -> String {
        let mut signs = String::new();
        for session in sessions {
            let is_valid = self.caller(session).await.is_some();
            signs.push(if is_valid { '+' } else { '-' });
        }
        signs
    }

    async fn notes_on_sessions(&self, question: Value) -> Vec<String> {
        let (mut input, mut notes) = (question, Vec::new());
        loop {
            let mut page = self.root("ListEffectiveAccess", input.clone()).await;
            let all = page["Notes"].as_array().unwrap().iter();
            let all = all.map(|note| note.as_str().unwrap().to_owned());
            notes.extend(all.filter(|note| note.contains("may remain")));
            input["Marker"] = page["NextMarker"].take();
            if input["Marker"].is_null() {
                return notes;
            }
        }
    }
}

/// Returns the operations that end access, with the validity of Dave's and Erin's sessions afterwards.
fn endings(key: &str) -> Vec<(&'static str, Value, &'static str, &'static str)> {
    let of_key = |member: &str| json!({"User": "dave", "AccessKeyId": key, member: true});
    let sessions = |kind: &str, name: &str| json!({"Type": kind, "Name": name});
    let named = |name: &str| json!({"Principal": name});
    let membership = json!({"Group": "shop", "User": "dave"});
    let departure =
        json!({"Operation": "RemoveUserFromGroup", "GroupName": "shop", "UserName": "dave"});
    vec![
        ("RevokeAccessKey", of_key("AllSessions"), "-----", "+++++"),
        ("RevokeAccessKey", of_key("Deactivate"), "-----", "+++++"),
        ("RevokeSessions", sessions("user", "dave"), "-----", "+++++"),
        (
            "RevokeSessions",
            sessions("role", "first"),
            "++--+",
            "++--+",
        ),
        ("RemovePrincipal", named("dave"), "-----", "+++++"),
        ("RemovePrincipal", named("first"), "++--+", "++--+"),
        ("RemovePrincipal", named("shop"), "+----", "+----"),
        ("RemoveGroupMember", membership, "+----", "+++++"),
        ("ApplyIamChange", departure, "+----", "+++++"),
    ]
}

/// With `StoreVersion::V4`, the tokens are those of 0.7.0.
async fn check_endings(issued_at: StoreVersion) {
    for row in 0..endings("").len() {
        let team = Team::with_roles(issued_at).await;
        let ((key, of_dave), (_, of_erin)) =
            (team.start_all("dave").await, team.start_all("erin").await);
        team.set_version(StoreVersion::V5).await;
        assert_eq!(team.validity(&of_dave).await, "+++++");
        let (operation, input, dave, erin) = endings(&key.id).swap_remove(row);
        team.root(operation, input.clone()).await;
        let found = [team.validity(&of_dave).await, team.validity(&of_erin).await];
        assert_eq!(found, [dave, erin], "{operation} {input}");
    }
}

#[tokio::test]
async fn each_operation_ends_exactly_the_sessions_of_its_source() {
    check_endings(StoreVersion::V5).await;
}

#[tokio::test]
async fn sessions_from_before_the_upgrade_end_too() {
    check_endings(StoreVersion::V4).await;
}

#[tokio::test]
async fn an_unfinalized_store_reports_no_end() {
    let team = Team::with_roles(StoreVersion::V4).await;
    let (key, sessions) = team.start_all("dave").await;
    let remedy = "`strongroom upgrade finalize`";
    let input = json!({"User": "dave", "AccessKeyId": key.id, "AllSessions": true});
    let revoked = team.root("RevokeAccessKey", input).await;
    assert_eq!(revoked["SessionsEnded"], false);
    assert!(team.caller(&key).await.is_none());
    for answer in [
        revoked,
        team.member("RemoveGroupMember", "dave").await,
        team.root("RevokeAccess", change("secret", "shop/db")).await,
        team.root("RemovePrincipal", json!({"Principal": "first"}))
            .await,
    ] {
        check(&answer["Notes"].to_string(), remedy);
    }
    let (root, all) = (team.bench.root(), json!({"Type": "user", "Name": "dave"}));
    let refused = team.call(&root, "RevokeSessions", all.clone()).await;
    check(&refused.unwrap_err(), remedy);
    assert_eq!(team.validity(&sessions).await, "++-++");
    team.set_version(StoreVersion::V5).await;
    team.root("RevokeSessions", all).await;
    assert_eq!(team.validity(&sessions).await, "-----");
}

/// The clock stands still, so no result can depend on it.
#[tokio::test]
async fn no_sequence_of_changes_spares_or_revives_a_session() {
    struct Modeled {
        keys: Keys,
        user: usize,
        key: String,
        chain: Vec<&'static str>,
        is_valid: bool,
    }
    let team = Team::with_roles(StoreVersion::V5).await;
    let (users, mut is_member) = (["dave", "erin"], [true; 2]);
    let mut keys = [
        team.new_key(Some("dave")).await,
        team.new_key(Some("erin")).await,
    ];
    let (mut sessions, mut state) = (Vec::<Modeled>::new(), 0x5eed_u32);
    let mut random = |count: usize| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 16) as usize % count
    };
    for step in 0..120 {
        let user = random(2);
        let (name, key) = (users[user], keys[user].id.clone());
        let mut parents = vec![(keys[user].clone(), key.clone(), Vec::new())];
        let own = sessions.iter().filter(|it| it.is_valid && it.user == user);
        parents.extend(own.map(|it| (it.keys.clone(), it.key.clone(), it.chain.clone())));
        for _ in 0..2 {
            let (parent, key, chain) = parents[random(parents.len())].clone();
            let kinds: &[&str] = match (chain.last().copied(), is_member[user]) {
                (None, true) => &["own", "federated", "first", "far"],
                (None, false) => &["own"],
                (Some("own"), true) => &["first", "far"],
                (Some("first"), _) => &["second"],
                _ => continue,
            };
            let kind = kinds[random(kinds.len())];
            sessions.push(Modeled {
                keys: team.start(&parent, kind).await,
                user,
                key,
                chain: [chain, vec![kind]].concat(),
                is_valid: true,
            });
        }
        let mut end = |is_ended: &dyn Fn(&Modeled) -> bool| {
            for session in &mut sessions {
                session.is_valid &= !is_ended(session);
            }
        };
        let needs_group = |it: &Modeled| it.user == user && it.chain != ["own"];
        match random(12) {
            0 => {
                let parameters = [("UserName", name), ("AccessKeyId", &key)];
                team.iam("DeleteAccessKey", &parameters).await;
                keys[user] = team.new_key(Some(name)).await;
            }
            choice @ (1 | 2) => {
                let input = json!({"User": name, "AccessKeyId": key, "AllSessions": choice == 2});
                team.root("RevokeAccessKey", input).await;
                end(&|it| it.user == user && (choice == 2 || it.key == key));
                keys[user] = team.new_key(Some(name)).await;
            }
            3 => {
                team.root("RevokeSessions", json!({"Type": "role", "Name": "first"}))
                    .await;
                end(&|it| it.chain.contains(&"first"));
            }
            4 if is_member[user] => {
                team.member("RemoveGroupMember", name).await;
                end(&needs_group);
                is_member[user] = false;
            }
            5 if is_member[user] => {
                let parameters = [("GroupName", "shop"), ("UserName", name)];
                team.iam("RemoveUserFromGroup", &parameters).await;
                is_member[user] = false;
            }
            6..=8 => {
                let mut input = change("secret", "shop/db");
                input["Principal"] = name.into();
                team.root("RevokeAccess", input).await;
                end(&|it| !is_member[user] && needs_group(it));
            }
            _ => {
                team.member("AddGroupMember", name).await;
                is_member[user] = true;
            }
        }
        for session in &sessions {
            let is_valid = team.caller(&session.keys).await.is_some();
            let chain = &session.chain;
            assert_eq!(is_valid, session.is_valid, "step {step}: {chain:?}");
        }
    }
    let valid = sessions.iter().filter(|it| it.is_valid).count();
    assert!(0 < valid && valid < sessions.len() / 2, "{valid}");
}

#[tokio::test]
async fn a_reset_ends_the_sessions_of_the_root_at_each_version() {
    let (old, new) = (StoreVersion::V4, StoreVersion::V5);
    for (issued_at, reset_at) in [(old, old), (old, new), (new, new)] {
        let team = Team::with_roles(issued_at).await;
        let (core, key) = (&team.bench.core, team.new_key(None).await);
        let mut sessions = vec![team.start(&key, "own").await];
        assert_eq!(team.validity(&sessions).await, "+");
        team.set_version(reset_at).await;
        let stored = core.records.access_key_record(&key.id).unwrap().unwrap();
        let mut replacement = stored.record.clone();
        replacement.id.replace_range(4..8, "NEW2");
        let old = [stored];
        let reset = recovery::reset_root(core, Changes::default(), &old, &replacement);
        reset.await.unwrap();
        team.set_version(new).await;
        sessions.push(team.start(&team.new_key(None).await, "own").await);
        assert_eq!(team.validity(&sessions).await, "-+");
    }
}

#[tokio::test]
async fn records_expire_with_the_longest_session() {
    let team = Team::with_roles(StoreVersion::V5).await;
    let (core, key) = (&team.bench.core, team.new_key(Some("dave")).await);
    let count = || {
        let keys = core.records.journal_keys();
        let page = keys.scan(Table::EndedSessions, &[], None, 500);
        // One record has the range of all marks.
        page.unwrap().records.len() - 1
    };
    let all = json!({"Type": "user", "Name": "dave"});
    team.root("RevokeSessions", all.clone()).await;
    let ids = Vec::from_iter((0..200).map(|number| format!("AKIA{number}")));
    let ends = Vec::from_iter(ids.iter().map(|id| End::all(Source::AccessKey(id))));
    ended_sessions::end(core, &ends).await.unwrap();
    team.bench.run(SESSION_MAX).await;
    ended_sessions::forget_expired(core).await.unwrap();
    assert_eq!(count(), 201);
    let later = [team.start(&key, "own").await];
    team.bench.run(Duration::from_secs(6 * 60)).await;
    ended_sessions::forget_expired(core).await.unwrap();
    assert_eq!((count(), team.validity(&later).await.as_str()), (0, "+"));
    team.root("RevokeSessions", all).await;
    assert_eq!(team.validity(&later).await, "-");
}

#[tokio::test]
async fn a_session_from_a_wrong_clock_does_not_outlast_the_record_of_its_end() {
    const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);
    let mut team = Team::with_roles(StoreVersion::V5).await;
    let key = team.new_key(Some("dave")).await;
    team.bench.clock.jump(YEAR);
    let mut sessions = vec![team.start(&key, "own").await];
    team.bench.clock.jump_back(YEAR);
    assert_eq!(team.validity(&sessions).await, "+");
    team.root("RevokeSessions", json!({"Type": "user", "Name": "dave"}))
        .await;
    team.bench.run(SESSION_MAX).await;
    sessions.push(team.start(&key, "own").await);
    team.bench.run(Duration::from_secs(6 * 60)).await;
    let core = &team.bench.core;
    ended_sessions::forget_expired(core).await.unwrap();
    assert!(!ended_sessions::may_have_earlier_tokens(&core.records).unwrap());
    assert_eq!(team.validity(&sessions).await, "-+");
    team.bench.restart().await;
    assert_eq!(team.validity(&sessions).await, "-+");
}

#[tokio::test]
async fn joining_a_group_ends_only_the_sessions_that_it_denies() {
    let sent = json!({"Null": {"sts:ExternalId": "false"}});
    for (effect, action, condition, expected) in [
        ("Allow", "kms:*", None, "+++++"),
        ("Deny", "sts:AssumeRole", Some(sent), "+++++"),
        ("Deny", "sts:AssumeRole", None, "++---"),
        ("Deny", "sts:GetFederationToken", None, "+-+++"),
    ] {
        let team = Team::with_roles(StoreVersion::V5).await;
        let (_, sessions) = team.start_all("dave").await;
        let mut statement = json!({"Effect": effect, "Action": action, "Resource": "*"});
        if let Some(condition) = condition {
            statement["Condition"] = condition;
        }
        let (group, document) = (("GroupName", "new"), policy(statement));
        team.iam("CreateGroup", &[group]).await;
        let parameters = [group, ("PolicyName", "p"), ("PolicyDocument", &document)];
        team.iam("PutGroupPolicy", &parameters).await;
        team.root("AddGroupMember", json!({"Group": "new", "User": "dave"}))
            .await;
        assert_eq!(team.validity(&sessions).await, expected, "{document}");
        // An unrelated revocation spares the others.
        team.root("RevokeAccess", change("secret", "shop/db")).await;
        assert_eq!(team.validity(&sessions).await, expected, "{document}");
    }
}

#[tokio::test]
async fn access_names_the_sessions_that_iam_has_left() {
    let team = Team::with_roles(StoreVersion::V5).await;
    let (key, sessions) = team.start_all("dave").await;
    team.start_all("erin").await;
    let of_secret = json!({"Resource": {"Type": "secret", "Name": "shop/db"}});
    let of_dave = json!({"Principal": "dave"});
    assert!(team.notes_on_sessions(of_secret.clone()).await.is_empty());

    team.bench.run(Duration::from_secs(60)).await;
    team.member("RemoveGroupMember", "erin").await;
    let dave = ("UserName", "dave");
    team.iam("RemoveUserFromGroup", &[("GroupName", "shop"), dave])
        .await;
    team.iam("DeleteAccessKey", &[dave, ("AccessKeyId", &key.id)])
        .await;
    assert_eq!(team.validity(&sessions).await, "+++++");
    let notes = team.notes_on_sessions(of_secret.clone()).await;
    assert_eq!(notes.len(), 1, "{notes:?}");
    check(
        &notes[0],
        "role/second may remain until 2027-01-15T09:00:00Z: user/dave started them",
    );
    let notes = team.notes_on_sessions(of_dave.clone()).await.join("\n");
    check(&notes, "Sessions may remain until 2027-01-16T20:00:00Z");
    check(&notes, "role/first");

    team.root("RevokeSessions", json!({"Type": "user", "Name": "dave"}))
        .await;
    for question in [of_secret, of_dave] {
        assert_eq!(team.notes_on_sessions(question).await, [""; 0]);
    }
}

#[tokio::test]
async fn ending_sessions_needs_the_permissions_of_iam() {
    let team = Team::with_roles(StoreVersion::V5).await;
    let (key, sessions) = team.start_all("dave").await;
    let statements = json!([{"Effect": "Allow", "Action": "strongroom:*", "Resource": "*"}]);
    let stranger = team.bench.user_with("stranger", statements).await;
    for input in [
        json!({"Type": "user", "Name": "dave"}),
        json!({"Type": "user", "Name": "nobody"}),
        json!({"Type": "role", "Name": "first"}),
    ] {
        let refused = team.call(&stranger, "RevokeSessions", input).await;
        check(&refused.unwrap_err(), "AccessDenied");
    }
    let root = team.bench.root();
    for (caller, user, error) in [
        (&stranger, "dave", "AccessDenied"),
        (&root, "erin", "NoSuchEntity"),
    ] {
        let input = json!({"User": user, "AccessKeyId": key.id});
        let refused = team.call(caller, "RevokeAccessKey", input).await;
        check(&refused.unwrap_err(), error);
    }
    assert_eq!(team.validity(&sessions).await, "+++++");
}

//! Tests of a user's calls that run concurrently with changes that take the user's permissions
//! away.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::json;
use strongroom_core::identity::Caller;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{GroupRecord, UserRecord};
use strongroom_core::storage::repository::EntityName;

use super::{Act, Scene, Stage, check};
use crate::workbench::Bench;

/// Lets a principal with the tag team=a do everything in KMS, except retire grants on keys with the
/// tag closed=yes.
const POLICY: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"kms:*","Resource":"*",
    "Condition":{"StringEquals":{"aws:PrincipalTag/team":"a"}}},{"Effect":"Deny","Action":"kms:RetireGrant","Resource":"*",
    "Condition":{"StringEquals":{"aws:ResourceTag/closed":"yes"}}}]}"#;
const MANY: usize = 100;

const UNTAG: Act = Act::Iam(
    "UntagUser",
    r#"{"UserName": "u", "TagKeys.member.1": "team"}"#,
);
const LEAVE: Act = Act::Iam(
    "RemoveUserFromGroup",
    r#"{"UserName": "u", "GroupName": "g"}"#,
);
const DETACH: Act = Act::Iam(
    "DetachGroupPolicy",
    r#"{"GroupName": "g", "PolicyArn": "{POLICY}"}"#,
);
const DELETE_ACCESS_KEY: Act = Act::Iam(
    "DeleteAccessKey",
    r#"{"UserName": "u", "AccessKeyId": "{ACCESS-KEY}"}"#,
);
const DEACTIVATE: Act = Act::Iam(
    "UpdateAccessKey",
    r#"{"UserName": "u", "AccessKeyId": "{ACCESS-KEY}", "Status": "Inactive"}"#,
);
const DELETE_POLICY: Act = Act::Iam("DeletePolicy", r#"{"PolicyArn": "{POLICY}"}"#);
const DELETE_GROUP: Act = Act::Iam("DeleteGroup", r#"{"GroupName": "g"}"#);

/// A user with a key of KMS, in an account of its own.
struct Working;

impl Stage for Working {
    async fn set(bench: &Arc<Bench>) -> Scene {
        scene(bench).await
    }

    fn look(scene: &Scene) -> String {
        look(scene)
    }
}

/// Creates a new account with a key, and a user who gets all its permissions through a group.
async fn scene(bench: &Arc<Bench>) -> Scene {
    static ACCOUNTS: AtomicU64 = AtomicU64::new(0);
    let account = format!("7{:011}", ACCOUNTS.fetch_add(1, Ordering::Relaxed));
    let region = "us-east-1".parse().unwrap();
    let root = Caller::root(account.parse().unwrap(), "test".to_owned(), &region);
    let mut scene = Scene {
        bench: Arc::clone(bench),
        names: vec![
            ("POLICY", format!("arn:aws:iam::{account}:policy/p")),
            ("ROOT", root.arn.clone()),
        ],
        root,
        user: None,
    };
    let made = bench.call_with(&scene.root, "CreateKey", &json!({})).await;
    let made = made.unwrap();
    let key = made["KeyMetadata"]["Arn"].as_str().unwrap().to_owned();
    let (_, id) = key.split_once("key/").unwrap();
    let id = id.to_owned();
    scene.names.extend([("KEY", key), ("KEY-ID", id)]);
    let grant = json!({"KeyId": scene.get("KEY"), "GranteePrincipal": scene.get("ROOT"),
        "Operations": ["DescribeKey"]});
    let made = bench.call_with(&scene.root, "CreateGrant", &grant).await;
    let id = made.unwrap()["GrantId"].as_str().unwrap().to_owned();
    scene.names.push(("GRANT", id));
    for (operation, input) in [
        (
            "CreateUser",
            json!({"UserName": "u", "Tags.member.1.Key": "team", "Tags.member.1.Value": "a"}),
        ),
        ("CreateGroup", json!({"GroupName": "g"})),
        ("AddUserToGroup", json!({"UserName": "u", "GroupName": "g"})),
        (
            "CreatePolicy",
            json!({"PolicyName": "p", "PolicyDocument": POLICY}),
        ),
        (
            "AttachGroupPolicy",
            json!({"GroupName": "g", "PolicyArn": scene.get("POLICY")}),
        ),
    ] {
        iam(&scene, operation, &input).await;
    }
    let key = iam(&scene, "CreateAccessKey", &json!({"UserName": "u"})).await;
    let user = bench
        .core
        .records
        .user(&EntityName::new(scene.root.account, "u"));
    let user = user.unwrap().unwrap();
    let access_key = key.one("AccessKeyId").to_owned();
    scene.names.extend([
        ("ACCESS-KEY", access_key.clone()),
        ("USER-ID", user.record.entity.id.clone()),
        ("ACCOUNT", account),
    ]);
    scene.user = Some(Caller::user(user, access_key, &region));
    scene
}

async fn iam(
    scene: &Scene,
    operation: &str,
    input: &serde_json::Value,
) -> strongroom_workbench::Xml {
    let members = input.as_object().unwrap().iter();
    let members = members.map(|(name, value)| (name.as_str(), value.as_str().unwrap()));
    let members: Vec<_> = members.collect();
    let service = &strongroom_service_iam::SERVICE;
    let answer = scene
        .bench
        .query_with(&scene.root, service, operation, &members);
    answer.await.unwrap()
}

fn look(scene: &Scene) -> String {
    let (records, account) = (&scene.bench.core.records, scene.root.account);
    let users = records
        .list_entities::<UserRecord>(&account, None, MANY)
        .unwrap();
    let groups = records
        .list_entities::<GroupRecord>(&account, None, MANY)
        .unwrap();
    let policy = records
        .managed_policy(&EntityName::new(account, "p"))
        .unwrap();
    let used = policy.map_or(0, |policy| policy.record.attachments);
    let held = groups
        .records
        .iter()
        .map(|group| group.policies.attached.len());
    let held = held.chain(
        users
            .records
            .iter()
            .map(|user| user.policies.attached.len()),
    );
    assert_eq!(
        usize::try_from(used).unwrap(),
        held.sum::<usize>(),
        "attachments"
    );
    let mut seen = Vec::new();
    for group in &groups.records {
        let id = &group.entity.id;
        let joined = users
            .records
            .iter()
            .filter(|user| user.group_ids.contains(id));
        assert_eq!(
            usize::try_from(group.users).unwrap(),
            joined.count(),
            "users"
        );
        seen.push(format!("{} {}", group.entity.name, group.users));
    }
    for user in &users.records {
        for id in &user.access_keys {
            let key = records.access_key(id).unwrap().unwrap();
            seen.push(format!("inactive: {}", key.record.inactive));
        }
        let attached = user.policies.attached.len();
        seen.push(format!(
            "{} {:?} {attached} {:?}",
            user.entity.name, user.tags, user.policies.boundary
        ));
    }
    seen.sort();
    scene.hide(&format!("{seen:?} {used} {}", look_at_key(scene)))
}

fn look_at_key(scene: &Scene) -> String {
    let (records, account) = (&scene.bench.core.records, scene.root.account);
    let region = "us-east-1".parse().unwrap();
    let name = KeyName {
        account,
        id: scene.get("KEY-ID").parse().unwrap(),
        region,
    };
    let key = records.key(&name).unwrap().unwrap();
    let aliases = records.list_key_aliases(&name, None, MANY).unwrap();
    let grants = records
        .list_grants(&name, None, MANY)
        .unwrap()
        .records
        .len();
    let keys = records
        .list_keys(&account, &name.region, None, MANY)
        .unwrap();
    format!(
        "{:?} {:?} {} aliases {grants} grants {} keys",
        key.record.state,
        key.record.tags,
        aliases.records.len(),
        keys.records.len()
    )
}

#[tokio::test]
async fn a_right_that_is_taken_away_changes_nothing_any_more() {
    let tag = Act::User(
        "TagResource",
        r#"{"KeyId": "{KEY}", "Tags": [{"TagKey": "a", "TagValue": "b"}]}"#,
    );
    let revoke = Act::User("RevokeGrant", r#"{"KeyId": "{KEY}", "GrantId": "{GRANT}"}"#);
    let make = Act::User("CreateKey", "{}");
    let ends = [UNTAG, LEAVE, DETACH, DELETE_ACCESS_KEY, DEACTIVATE];
    check::<Working>(&[tag, revoke, make], &ends).await;
}

/// A key policy cannot allow RetireGrant, but the identity policy that allows it can depend on the
/// key, here on its tags.
#[tokio::test]
async fn a_grant_is_retired_only_while_its_key_is_as_it_was() {
    let retire = Act::User("RetireGrant", r#"{"KeyId": "{KEY}", "GrantId": "{GRANT}"}"#);
    let close = Act::Kms(
        "TagResource",
        r#"{"KeyId": "{KEY}", "Tags": [{"TagKey": "closed", "TagValue": "yes"}]}"#,
    );
    check::<Working>(&[retire], &[close]).await;
}

#[tokio::test]
async fn what_is_deleted_while_it_is_looked_at_is_no_damage() {
    let describe = Act::User("DescribeKey", r#"{"KeyId": "{KEY}"}"#);
    let groups = Act::Iam("ListGroupsForUser", r#"{"UserName": "u"}"#);
    let keys = Act::Iam("ListAccessKeys", r#"{"UserName": "u"}"#);
    let without_group = Act::All(&[LEAVE, DETACH, DELETE_GROUP]);
    let without_policy = Act::All(&[DETACH, DELETE_POLICY]);
    let guests = [without_group, without_policy, DELETE_ACCESS_KEY];
    check::<Working>(&[describe, groups, keys], &guests).await;
}

#[tokio::test]
async fn changes_of_an_account_come_one_after_another() {
    let attach = Act::Iam(
        "AttachUserPolicy",
        r#"{"UserName": "u", "PolicyArn": "{POLICY}"}"#,
    );
    let rename = Act::Iam("UpdateUser", r#"{"UserName": "u", "NewUserName": "v"}"#);
    let key = Act::Iam("CreateAccessKey", r#"{"UserName": "u"}"#);
    check::<Working>(&[attach, key, LEAVE], &[rename, LEAVE, DETACH]).await;
}

/// A call that names no user acts on the caller, and is authorized with the caller's current tags.
#[tokio::test]
async fn a_right_by_ones_own_tags_ends_with_them() {
    let bench = Arc::new(Bench::new().await);
    let scene = scene(&bench).await;
    let own = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"iam:CreateAccessKey","Resource":"*",
        "Condition":{"StringEquals":{"aws:ResourceTag/team":"a"}}}}"#;
    let policy = json!({"UserName": "u", "PolicyName": "own", "PolicyDocument": own});
    iam(&scene, "PutUserPolicy", &policy).await;
    let create = async || {
        let (user, service) = (
            scene.user.as_ref().unwrap(),
            &strongroom_service_iam::SERVICE,
        );
        let answer = bench
            .query_with(user, service, "CreateAccessKey", &[])
            .await;
        answer.map(drop).map_err(|refusal| refusal.exception.name())
    };
    assert_eq!(create().await, Ok(()));
    assert_eq!(scene.perform(UNTAG).await, "succeeded");
    assert_eq!(create().await, Err("AccessDeniedException"));
}

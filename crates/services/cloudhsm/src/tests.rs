mod protection;
mod sharing;

use serde_json::{Value, json};
use strongroom_aws::error::Refusal;
use strongroom_core::identity::Caller;
use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;

use super::records::{BackupContentRecord, HsmBackupRecord, HsmHeadRecord, HsmIdentityRecord};
use crate as cloudhsm;
use crate::queries::HsmWrites;
use crate::workbench::Bench;

const HOME: &str = "us-east-1";
const ELSEWHERE: &str = "eu-west-1";
const BACKUP: &str = "backup-abcdefghijk";

impl Bench {
    async fn hsm(&self, operation: &str, input: Value) -> Result<Value, Refusal> {
        self.hsm_in(HOME, operation, input).await
    }

    async fn hsm_in(&self, region: &str, operation: &str, input: Value) -> Result<Value, Refusal> {
        let service = &cloudhsm::SERVICE;
        self.json_with(&self.root(), region, service, operation, &input)
            .await
    }

    async fn new_cluster(&self) -> String {
        let input =
            json!({"HsmType": "hsm2m.medium", "SubnetIds": ["subnet-0123abcd", "subnet-0123abce"]});
        let created = self.hsm("CreateCluster", input).await.unwrap();
        created["Cluster"]["ClusterId"].as_str().unwrap().to_owned()
    }

    async fn cluster(&self, id: &str) -> Value {
        let filters = json!({"Filters": {"clusterIds": [id]}});
        let stored = self.hsm("DescribeClusters", filters).await.unwrap();
        stored["Clusters"][0].clone()
    }

    /// Stores a backup of a deleted cluster.
    async fn store_backup(&self) {
        let identity = HsmIdentityRecord {
            seal: vec![1],
            public_key: vec![2],
            csr: vec![3],
            hsm_certificate: vec![4],
            hardware_certificate: vec![5],
            certificate: vec![6],
            trust_anchor: vec![7],
        };
        let backup = HsmBackupRecord {
            account: self.root().account,
            region: HOME.parse().unwrap(),
            id: BACKUP.into(),
            cluster: "cluster-abcdefghijk".into(),
            created: self.core.env.clock.now().into(),
            content: BackupContentRecord {
                id: [1; 16],
                parts: 0,
                head: HsmHeadRecord {
                    sequence: 1,
                    head: vec![1],
                    journal: None,
                },
            },
            identity,
            hsm_type: "hsm2m.medium".into(),
            is_fips: true,
            enforces_fips: None,
            retention_days: Some(90),
            never_expires: false,
            purge_at: None,
            source: None,
            tags: Vec::new(),
            policy: None,
            written_policy: None,
            restored_at: None,
        };
        let changes = Changes::default().put_hsm_backup(Expect::Absent, &backup);
        self.core.records.commit(changes).await.unwrap();
    }
}

fn error_name(response: Result<Value, Refusal>) -> &'static str {
    response.unwrap_err().exception.name()
}

const INVALID: &str = "CloudHsmInvalidRequestException";
const NOT_FOUND: &str = "CloudHsmResourceNotFoundException";

#[tokio::test]
async fn a_cluster_is_not_created_unless_its_planned_hsms_fit() {
    let bench = Bench::new().await;
    let id = bench.new_cluster().await;
    for _ in 0..5 {
        let input = json!({"ClusterId": id, "AvailabilityZone": "us-east-1a"});
        bench.hsm("CreateHsm", input).await.unwrap();
    }
    for (planned, refusal) in [
        (json!(2), Some("CloudHsmServiceException")),
        (json!(3), Some(INVALID)),
        (json!(0), Some(INVALID)),
        (json!("1"), Some(INVALID)),
        (json!(1), None),
    ] {
        let subnets = ["subnet-0123abcd", "subnet-0123abce"];
        let input =
            json!({"HsmType": "hsm2m.medium", "SubnetIds": subnets, "PlannedHsms": planned});
        let created = bench.hsm_in(ELSEWHERE, "CreateCluster", input).await;
        assert_eq!(created.err().map(|error| error.exception.name()), refusal);
        let listed = bench.hsm_in(ELSEWHERE, "DescribeClusters", json!({})).await;
        let count = listed.unwrap()["Clusters"].as_array().unwrap().len();
        assert_eq!(count, usize::from(refusal.is_none()), "{planned}");
    }
}

#[tokio::test]
async fn describe_clusters_returns_the_creation_parameters() {
    let bench = Bench::new().await;
    let created = bench
        .hsm(
            "CreateCluster",
            json!({
                "HsmType": "hsm1.medium", "SubnetIds": ["subnet-0123abcd", "subnet-0123abce"],
                "BackupRetentionPolicy": {"Type": "DAYS", "Value": "7"}, "Mode": "NON_FIPS",
                "TagList": [{"Key": "k", "Value": "v"}],
            }),
        )
        .await
        .unwrap();
    assert_eq!(created["Cluster"]["State"], "CREATE_IN_PROGRESS");
    let id = created["Cluster"]["ClusterId"].as_str().unwrap();
    let described = bench.cluster(id).await;
    for (member, value) in [
        ("State", json!("UNINITIALIZED")),
        ("HsmType", json!("hsm1.medium")),
        ("Mode", json!("NON_FIPS")),
        ("Hsms", json!([])),
        (
            "BackupRetentionPolicy",
            json!({"Type": "DAYS", "Value": "7"}),
        ),
        (
            "SubnetMapping",
            json!({"us-east-1a": "subnet-0123abcd", "us-east-1b": "subnet-0123abce"}),
        ),
        ("TagList", json!([{"Key": "k", "Value": "v"}])),
    ] {
        assert_eq!(described[member], value, "{member}");
    }
    let elsewhere = bench.hsm_in(ELSEWHERE, "DescribeClusters", json!({})).await;
    assert_eq!(elsewhere.unwrap()["Clusters"], json!([]));
}

#[tokio::test]
async fn a_cluster_migrates_only_to_the_newer_type() {
    let bench = Bench::new().await;
    let input = json!({"HsmType": "hsm1.medium", "SubnetIds": ["subnet-0123abcd"]});
    let created = bench.hsm("CreateCluster", input).await.unwrap();
    let id = created["Cluster"]["ClusterId"].as_str().unwrap();
    for (requested, reported) in [
        ("hsm1.medium", "hsm1.medium"),
        ("hsm2m.medium", "hsm2m.medium"),
        ("hsm1.medium", "hsm2m.medium"),
    ] {
        let input = json!({"ClusterId": id, "HsmType": requested});
        let result = bench.hsm("ModifyCluster", input).await;
        assert_eq!(result.is_ok(), requested == reported);
        assert_eq!(bench.cluster(id).await["HsmType"], reported);
    }
}

#[tokio::test]
async fn an_hsm_needs_an_availability_zone_of_its_cluster() {
    let bench = Bench::new().await;
    let id = bench.new_cluster().await;
    let input = |zone: &str| json!({"ClusterId": id, "AvailabilityZone": zone});
    let created = bench.hsm("CreateHsm", input("us-east-1b")).await.unwrap();
    let hsm = &created["Hsm"];
    assert_eq!(hsm["State"], "CREATE_IN_PROGRESS");
    assert_eq!(hsm["SubnetId"], "subnet-0123abce");
    assert_eq!(
        error_name(bench.hsm("CreateHsm", input("us-east-1c")).await),
        INVALID
    );
    let used =
        json!({"ClusterId": id, "AvailabilityZone": "us-east-1a", "IpAddress": hsm["EniIp"]});
    assert_eq!(error_name(bench.hsm("CreateHsm", used).await), INVALID);
    assert_eq!(
        error_name(bench.hsm("DeleteCluster", json!({"ClusterId": id})).await),
        INVALID
    );
    for (names, exception) in [
        (json!({}), INVALID),
        (
            json!({"HsmId": hsm["HsmId"], "EniIp": hsm["EniIp"]}),
            INVALID,
        ),
        (json!({"HsmId": "hsm-abcdefghijk"}), NOT_FOUND),
    ] {
        let mut input = json!({"ClusterId": id});
        input
            .as_object_mut()
            .unwrap()
            .extend(names.as_object().unwrap().clone());
        assert_eq!(error_name(bench.hsm("DeleteHsm", input).await), exception);
    }
    let by_address = json!({"ClusterId": id, "EniIp": hsm["EniIp"]});
    let deleted = bench.hsm("DeleteHsm", by_address).await.unwrap();
    assert_eq!(deleted["HsmId"], hsm["HsmId"]);
    assert_eq!(
        bench.cluster(&id).await["Hsms"][0]["State"],
        "DELETE_IN_PROGRESS"
    );
}

#[tokio::test]
async fn pagination_returns_every_cluster_once() {
    let bench = Bench::new().await;
    let mut created = Vec::new();
    for _ in 0..4 {
        created.push(bench.new_cluster().await);
    }
    let (mut stored, mut input) = (Vec::new(), json!({"MaxResults": 3}));
    loop {
        let page = bench.hsm("DescribeClusters", input.clone()).await.unwrap();
        let clusters = page["Clusters"].as_array().unwrap().iter();
        stored.extend(clusters.map(|item| item["ClusterId"].as_str().unwrap().to_owned()));
        match &page["NextToken"] {
            Value::Null => break,
            token => input["NextToken"] = token.clone(),
        }
    }
    stored.sort_unstable();
    created.sort_unstable();
    assert_eq!(stored, created);
    let more = json!({"HsmType": "hsm2m.medium", "SubnetIds": ["subnet-0123abcd"]});
    assert_eq!(
        error_name(bench.hsm("CreateCluster", more).await),
        "CloudHsmServiceException"
    );
}

#[tokio::test]
async fn inputs_that_can_never_be_valid_are_refused() {
    let bench = Bench::new().await;
    let id = bench.new_cluster().await;
    let subnets = json!(["subnet-0123abcd"]);
    for (operation, input, exception) in [
        (
            "CreateCluster",
            json!({"HsmType": "hsm9.large", "SubnetIds": subnets}),
            INVALID,
        ),
        (
            "CreateCluster",
            json!({"HsmType": "hsm2m.medium", "SubnetIds": ["subnet-0123abcd", "subnet-0123abcd"]}),
            INVALID,
        ),
        (
            "CreateCluster",
            json!({"HsmType": "hsm2m.medium", "SubnetIds": subnets, "BackupRetentionPolicy": {"Type": "DAYS", "Value": "6"}}),
            INVALID,
        ),
        (
            "CreateCluster",
            json!({"HsmType": "hsm2m.medium", "SubnetIds": subnets, "SourceBackupId": BACKUP}),
            NOT_FOUND,
        ),
        (
            "CreateCluster",
            json!({"HsmType": "hsm2m.medium", "SubnetIds": subnets, "TagList": [{"Key": "aws:a", "Value": ""}]}),
            "CloudHsmTagException",
        ),
        (
            "CreateCluster",
            json!({"HsmType": "hsm2m.medium", "SubnetIds": []}),
            "ValidationException",
        ),
        (
            "DescribeClusters",
            json!({"Filters": {"color": ["red"]}}),
            INVALID,
        ),
        (
            "DescribeClusters",
            json!({"NextToken": "cluster-zzzzzzzzzzz"}),
            INVALID,
        ),
        ("ModifyCluster", json!({"ClusterId": id}), INVALID),
        (
            "InitializeCluster",
            json!({"ClusterId": id, "SignedCert": "a", "TrustAnchor": "a"}),
            INVALID,
        ),
        ("PutResourcePolicy", json!({}), INVALID),
        (
            "ListTags",
            json!({"ResourceId": "cluster-zzzzzzzzzzz"}),
            NOT_FOUND,
        ),
        ("DeleteBackup", json!({"BackupId": BACKUP}), NOT_FOUND),
    ] {
        let response = bench.hsm(operation, input.clone()).await;
        assert_eq!(error_name(response), exception, "{operation} {input}");
    }
}

#[tokio::test]
async fn a_backup_is_copied_deleted_and_restored() {
    let bench = Bench::new().await;
    bench.store_backup().await;
    let named = json!({"BackupId": BACKUP});
    let copied = json!({"BackupId": BACKUP, "DestinationRegion": ELSEWHERE});
    let copy = bench.hsm("CopyBackupToRegion", copied).await.unwrap();
    assert_eq!(copy["DestinationBackup"]["SourceBackup"], BACKUP);
    let copies = bench
        .hsm_in(ELSEWHERE, "DescribeBackups", json!({}))
        .await
        .unwrap();
    assert_eq!(copies["Backups"][0]["SourceRegion"], HOME);

    let deleted = bench.hsm("DeleteBackup", named.clone()).await.unwrap();
    assert_eq!(deleted["Backup"]["BackupState"], "PENDING_DELETION");
    assert_eq!(
        error_name(bench.hsm("DeleteBackup", named.clone()).await),
        INVALID
    );
    let restored = bench.hsm("RestoreBackup", named.clone()).await.unwrap();
    assert_eq!(restored["Backup"]["BackupState"], "READY");
    let input = json!({"BackupId": BACKUP, "NeverExpires": true});
    let modified = bench.hsm("ModifyBackupAttributes", input).await.unwrap();
    assert_eq!(modified["Backup"]["NeverExpires"], true);
    for (expected, count) in [("true", 1), ("false", 0)] {
        let filters = json!({"Filters": {"neverExpires": [expected]}});
        let stored = bench.hsm("DescribeBackups", filters).await.unwrap();
        assert_eq!(stored["Backups"].as_array().unwrap().len(), count);
    }
}

#[tokio::test]
async fn another_account_can_use_only_shared_backups() {
    let bench = Bench::new().await;
    bench.store_backup().await;
    let arn = format!("arn:aws:cloudhsm:us-east-1:000000000000:backup/{BACKUP}");
    let region = HOME.parse().unwrap();
    let other = Caller::root("111122223333".parse().unwrap(), "other".to_owned(), &region);
    let as_other = |operation, input| {
        let (bench, other) = (&bench, &other);
        async move {
            let service = &cloudhsm::SERVICE;
            bench
                .json_with(other, HOME, service, operation, &input)
                .await
        }
    };
    let new = json!({
        "HsmType": "hsm2m.medium", "SubnetIds": ["subnet-0123abcd"], "SourceBackupId": arn,
    });
    let shared = json!({"Shared": true});
    assert_eq!(
        error_name(as_other("CreateCluster", new.clone()).await),
        NOT_FOUND
    );
    for (account, count) in [("444455556666", 0), ("111122223333", 1)] {
        let policy = json!({"Version": "2012-10-17", "Statement": [{
            "Effect": "Allow", "Principal": {"AWS": account}, "Resource": "*",
            "Action": ["cloudhsm:DescribeBackups", "cloudhsm:CreateCluster"],
        }]});
        let put = json!({"ResourceArn": arn, "Policy": policy.to_string()});
        bench.hsm("PutResourcePolicy", put).await.unwrap();
        let stored = as_other("DescribeBackups", shared.clone()).await.unwrap();
        assert_eq!(stored["Backups"].as_array().unwrap().len(), count);
        assert_eq!(
            as_other("CreateCluster", new.clone()).await.is_ok(),
            count == 1
        );
    }
    assert_eq!(
        error_name(as_other("DeleteBackup", json!({"BackupId": BACKUP})).await),
        NOT_FOUND
    );
}

#[tokio::test]
async fn tags_and_policies_round_trip() {
    let bench = Bench::new().await;
    bench.store_backup().await;
    let tag = |key: &str, value: &str| json!({"Key": key, "Value": value});
    for id in [bench.new_cluster().await, BACKUP.to_owned()] {
        let tags = json!({"ResourceId": id, "TagList": [tag("a", "1"), tag("b", "2")]});
        bench.hsm("TagResource", tags).await.unwrap();
        let tags = json!({"ResourceId": id, "TagList": [tag("a", "3")]});
        bench.hsm("TagResource", tags).await.unwrap();
        let removed = json!({"ResourceId": id, "TagKeyList": ["b"]});
        bench.hsm("UntagResource", removed).await.unwrap();
        let listed = bench
            .hsm("ListTags", json!({"ResourceId": id}))
            .await
            .unwrap();
        assert_eq!(listed["TagList"], json!([tag("a", "3")]));
    }
    let arn = format!("arn:aws:cloudhsm:us-east-1:000000000000:backup/{BACKUP}");
    let named = json!({"ResourceArn": arn});
    let policy = json!({"Version": "2012-10-17", "Statement": [{
        "Effect": "Allow", "Principal": {"AWS": "111122223333"},
        "Action": "cloudhsm:DescribeBackups", "Resource": "*",
    }]})
    .to_string();
    let put = json!({"ResourceArn": arn, "Policy": policy});
    bench.hsm("PutResourcePolicy", put).await.unwrap();
    let got = bench.hsm("GetResourcePolicy", named.clone()).await.unwrap();
    assert_eq!(got["Policy"], policy.as_str());
    bench
        .hsm("DeleteResourcePolicy", named.clone())
        .await
        .unwrap();
    let got = bench.hsm("GetResourcePolicy", named).await.unwrap();
    assert_eq!(got, json!({}));
}

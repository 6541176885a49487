// The navigation, and the view for each address. A view's module is loaded when it is first opened.

/**
 * @typedef {object} Section
 * @property {string} name The first path segment.
 * @property {string[]} [also] Other first segments of its pages.
 * @property {string} label
 * @property {import("../ui/icons.js").IconName} icon
 * @property {string[]} [needs] The navigation omits it if all of these actions are denied.
 */

/** @type {[group: string, sections: Section[]][]} */
export const NAVIGATION = [
  ["Overview", [{ name: "home", also: ["find", "shared"], label: "Home", icon: "home" }]],
  [
    "Key management",
    [
      { name: "keys", label: "Customer managed keys", icon: "key", needs: ["kms:ListKeys"] },
      { name: "managed-keys", label: "AWS managed keys", icon: "layers", needs: ["kms:ListKeys"] },
      { name: "key-stores", label: "Custom key stores", icon: "server", needs: ["kms:DescribeCustomKeyStores"] },
      { name: "clusters", label: "HSM clusters", icon: "chip", needs: ["cloudhsm:DescribeClusters"] },
      { name: "approvals", label: "Approvals", icon: "shield", needs: ["strongroom:ListApprovalRequests"] },
    ],
  ],
  [
    "Resources",
    [
      {
        name: "secrets",
        also: ["parameters"],
        label: "Secrets and parameters",
        icon: "lock",
        needs: ["secretsmanager:ListSecrets", "ssm:DescribeParameters"],
      },
      { name: "buckets", label: "Buckets", icon: "bucket", needs: ["s3:ListAllMyBuckets"] },
      { name: "disks", label: "Disks", icon: "server", needs: ["kms:ListKeys"] },
      { name: "kmip-spaces", label: "KMIP spaces", icon: "layers", needs: ["kmip:ListObjects"] },
      { name: "certificates", label: "Certificates", icon: "policy", needs: ["acm:ListCertificates"] },
      {
        name: "authorities",
        label: "Certificate authorities",
        icon: "certificate",
        needs: ["acm-pca:ListCertificateAuthorities"],
      },
    ],
  ],
  [
    "Access",
    [
      { name: "users", label: "Users", icon: "user", needs: ["iam:ListUsers"] },
      { name: "groups", label: "Groups", icon: "group", needs: ["iam:ListGroups"] },
      { name: "roles", label: "Roles", icon: "role", needs: ["iam:ListRoles"] },
      { name: "policies", label: "Policies", icon: "policy", needs: ["iam:ListPolicies"] },
      { name: "providers", label: "Identity providers", icon: "globe", needs: ["iam:ListOpenIDConnectProviders"] },
      { name: "explain", label: "Explain access", icon: "shield", needs: ["strongroom:ExplainAccess"] },
      { name: "report", label: "Key report", icon: "policy", needs: ["kms:ListKeys"] },
    ],
  ],
  [
    "Monitoring",
    [
      {
        name: "status",
        label: "Status",
        icon: "server",
        needs: ["strongroom:DescribeHealth", "strongroom:DescribeClusterStatus"],
      },
      { name: "audit", label: "Event history", icon: "audit", needs: ["cloudtrail:LookupEvents"] },
      { name: "trails", label: "Trails", icon: "audit", needs: ["cloudtrail:DescribeTrails"] },
      { name: "usage", label: "Usage", icon: "chart", needs: ["cloudwatch:GetMetricData"] },
      { name: "dashboards", label: "Dashboards", icon: "dashboard", needs: ["cloudwatch:ListDashboards"] },
      { name: "alarms", label: "Alarms", icon: "alarm", needs: ["cloudwatch:DescribeAlarms"] },
    ],
  ],
];

/**
 * Views by path. `*` stands for the second segment, which identifies a resource and is passed to the view. Pages that
 * create a resource use `?create`, because any path segment could be a resource's name.
 * @type {Record<string, (id: string) => Promise<Child>>}
 */
const VIEWS = {
  home: async () => (await import("../views/home.js")).homePage(),
  "find/*": async (id) => (await import("../views/find.js")).findPage(id),
  "shared/*": async (id) => (await import("../views/access/shared.js")).sharedFolderPage(id),
  keys: async () => (await import("../views/keys/list.js")).customerKeys(),
  "keys?create": async () => (await import("../views/keys/wizard.js")).createKeyWizard(),
  "keys/*": async (id) => (await import("../views/keys/detail.js")).keyPage(id),
  "keys/*/policy": async (id) => (await import("../views/keys/edit-policy.js")).editPolicyPage(id),
  "keys/*/import": async (id) => (await import("../views/keys/import.js")).importPage(id),
  "keys/*/replicate": async (id) => (await import("../views/keys/replicate.js")).replicationPage(id),
  "keys/*/replace": async (id) => (await import("../views/keys/replacement.js")).replacementPage(id),
  "keys/*/delete": async (id) => (await import("../views/keys/deletion.js")).deletionPage(id),
  "managed-keys": async () => (await import("../views/keys/list.js")).managedKeys(),
  "key-stores": async () => (await import("../views/key-stores.js")).keyStoreList(),
  clusters: async () => (await import("../views/clusters.js")).clusterList(),
  "clusters/*": async (id) => (await import("../views/clusters.js")).clusterPage(id),
  approvals: async () => (await import("../views/approvals.js")).approvalList(),
  secrets: async () => (await import("../views/secrets/list.js")).secretList(),
  "secrets?create": async () => (await import("../views/secrets/edit.js")).createSecretPage(),
  "secrets/*/edit": async (id) => (await import("../views/secrets/edit.js")).editSecretPage(id),
  "secrets/*": async (id) => (await import("../views/secrets/detail.js")).secretPage(id),
  parameters: async () => (await import("../views/secrets/list.js")).secretList(),
  "parameters?create": async () => (await import("../views/parameters/edit.js")).createParameterPage(),
  "parameters/*/edit": async (id) => (await import("../views/parameters/edit.js")).editParameterPage(id),
  "parameters/*": async (id) => (await import("../views/parameters/detail.js")).parameterPage(id),
  buckets: async () => (await import("../views/buckets.js")).bucketList(),
  "buckets/*": async (id) => (await import("../views/buckets.js")).bucketPage(id),
  disks: async () => (await import("../views/disks.js")).diskList(),
  "kmip-spaces": async () => (await import("../views/kmip-spaces.js")).spaceList(),
  certificates: async () => (await import("../views/certificates.js")).certificateList(),
  authorities: async () => (await import("../views/authorities.js")).authorityList(),
  "authorities/*": async (id) => (await import("../views/authorities.js")).authorityPage(id),
  users: async () => (await import("../views/iam/users.js")).userList(),
  "users/*": async (id) => (await import("../views/iam/users.js")).userPage(id),
  "users/*/left-behind": async (id) => (await import("../views/iam/left-behind.js")).leftBehindPage(id),
  "users/*/policy": async (id) => (await import("../views/iam/edit-policy.js")).inlinePolicyPage("User", id),
  groups: async () => (await import("../views/iam/groups.js")).groupList(),
  "groups/*": async (id) => (await import("../views/iam/groups.js")).groupPage(id),
  "groups/*/policy": async (id) => (await import("../views/iam/edit-policy.js")).inlinePolicyPage("Group", id),
  roles: async () => (await import("../views/iam/roles.js")).roleList(),
  "roles/*": async (id) => (await import("../views/iam/roles.js")).rolePage(id),
  "roles?create": async () => (await import("../views/iam/create.js")).createRolePage(),
  "roles/*/policy": async (id) => (await import("../views/iam/edit-policy.js")).inlinePolicyPage("Role", id),
  "roles/*/trust": async (id) => (await import("../views/iam/edit-policy.js")).trustPolicyPage(id),
  policies: async () => (await import("../views/iam/managed-policies.js")).policyList(),
  "policies?create": async () => (await import("../views/iam/create.js")).createPolicyPage(),
  "policies/*": async (id) => (await import("../views/iam/managed-policies.js")).policyPage(id),
  "policies/*/edit": async (id) => (await import("../views/iam/edit-policy.js")).managedPolicyEditor(id),
  providers: async () => (await import("../views/iam/providers.js")).providerList(),
  report: async () => (await import("../views/report.js")).reportPage(),
  explain: async () => (await import("../views/access/explain.js")).explainPage(),
  "explain/*": async (id) => (await import("../views/access/denial.js")).denialPage(id),
  status: async () => (await import("../views/monitoring/status.js")).statusPage(),
  trails: async () => (await import("../views/audit/trails.js")).trailList(),
  audit: async () => (await import("../views/audit/history.js")).historyPage(),
  "audit/*": async (id) => (await import("../views/audit/event.js")).eventPage(id),
  usage: async () => (await import("../views/monitoring/usage.js")).usagePage(),
  dashboards: async () => (await import("../views/monitoring/dashboards.js")).dashboardList(),
  "dashboards/*": async (id) => (await import("../views/monitoring/dashboard.js")).dashboardPage(id),
  alarms: async () => (await import("../views/monitoring/alarms.js")).alarmList(),
  "alarms?create": async () => (await import("../views/monitoring/edit-alarm.js")).createAlarmPage(),
  "alarms/*": async (id) => (await import("../views/monitoring/alarm.js")).alarmPage(id),
  "alarms/*/edit": async (id) => (await import("../views/monitoring/edit-alarm.js")).editAlarmPage(id),
};

/**
 * The views that need other actions than their section. Any one of them on the view's resource suffices.
 * @type {Record<string, string[]>}
 */
const NEEDS = {
  "keys?create": ["kms:CreateKey"],
  "keys/*": ["kms:DescribeKey", "strongroom:ShareAccess"],
  "keys/*/policy": ["kms:PutKeyPolicy"],
  "keys/*/import": ["kms:ImportKeyMaterial"],
  "keys/*/replicate": ["kms:ReplicateKey"],
  "keys/*/replace": ["kms:PutKeyPolicy"],
  "keys/*/delete": ["kms:ScheduleKeyDeletion"],
  "secrets?create": ["secretsmanager:CreateSecret"],
  "secrets/*": ["secretsmanager:DescribeSecret", "secretsmanager:GetSecretValue", "strongroom:ShareAccess"],
  "secrets/*/edit": ["secretsmanager:PutSecretValue"],
  "parameters?create": ["ssm:PutParameter"],
  "parameters/*": ["ssm:DescribeParameters", "ssm:GetParameter", "strongroom:ShareAccess"],
  "parameters/*/edit": ["ssm:PutParameter"],
  "buckets/*": ["s3:GetBucketPolicy", "s3:GetEncryptionConfiguration"],
  "authorities/*": ["acm-pca:DescribeCertificateAuthority"],
  "users/*": ["iam:GetUser"],
  "users/*/left-behind": ["cloudtrail:LookupEvents"],
  "users/*/policy": ["iam:PutUserPolicy"],
  "groups/*": ["iam:GetGroup"],
  "groups/*/policy": ["iam:PutGroupPolicy"],
  "roles?create": ["iam:CreateRole"],
  "roles/*": ["iam:GetRole"],
  "roles/*/policy": ["iam:PutRolePolicy"],
  "roles/*/trust": ["iam:UpdateAssumeRolePolicy"],
  "policies?create": ["iam:CreatePolicy"],
  "policies/*": ["iam:GetPolicy"],
  "policies/*/edit": ["iam:CreatePolicyVersion"],
  "dashboards/*": ["cloudwatch:GetDashboard"],
  "alarms?create": ["cloudwatch:PutMetricAlarm"],
  "alarms/*/edit": ["cloudwatch:PutMetricAlarm"],
};

/**
 * Returns the section, the view and the needed actions of an address. They are undefined if the address is unknown.
 * @param {{ path: string[], query: URLSearchParams }} route
 */
export function resolve({ path, query }) {
  // Bookmarks of key searches can have a query but no path.
  const [name = query.size > 0 ? "keys" : "home", id, ...rest] = path;
  const pattern = id ? [name, "*", ...rest].join("/") : name + (query.has("create") ? "?create" : "");
  const section = NAVIGATION.flatMap(([, sections]) => sections).find((each) =>
    [each.name, ...(each.also ?? [])].includes(name),
  );
  if (!Object.hasOwn(VIEWS, pattern)) return { section, id };
  return { section, id, view: () => VIEWS[pattern](id), needs: NEEDS[pattern] ?? section?.needs };
}

# See docs/operations/helm.md. No value is a secret: the chart only names Secrets that you create.

image:
  # Required: where you pushed the image.
  repository: ""
  # The chart's version by default.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# 1 for a single server, or 3 for nodes that share a store in etcd. A change needs `maintenance`.
replicas: 1

# Whether empty volumes start a new store. Set it to false once you have keys.
initialize: true

# Stops the server but keeps its container, for commands such as `restore` and `move`.
maintenance: false

tls:
  # A Secret with tls.crt and tls.key, for the API, the console and the S3 gateway.
  secretName: strongroom-tls
  # How early the certificate's expiry is announced. cert-manager renews 720 hours ahead.
  expiryNoticeHours: 336

unseal:
  # A Secret with the key `passphrase`. With `kms`, only the first initialization needs it.
  secretName: strongroom-unseal
  # Set `key` to unseal with another KMS. Unless this installation initialized the store with it,
  # each pod then stays sealed until you run `strongroom encrypt-secret` in it.
  kms:
    key: ""
    endpoint: ""
    region: us-east-1
    # A Secret with the key `credentials`, an AWS credentials file. Initialization needs kms:Encrypt.
    secretName: strongroom-kms
    # PEM certificates that replace the image's trusted ones, as in each `ca` below.
    ca: ""

# Only for three replicas.
etcd:
  # HOST:PORT of each member. They must run with --max-txn-ops=512.
  endpoints: []
  # An unused prefix for etcd's keys. Only the first initialization reads it.
  prefix: strongroom
  # A Secret with ca.crt, and the client certificate in tls.crt and tls.key.
  secretName: strongroom-etcd
join:
  # A Secret with the key `credential`.
  secretName: strongroom-join

# Kubernetes refuses to change the `storage` of the data and of backups in an upgrade. Resize the
# claims instead. An empty `className` selects the default class.
storage:
  size: 10Gi
  className: ""

backup:
  interval: 1d
  keep: 7
  # Each pod's second volume, at /backups. With `bucket.name`, it serves only for manual backups.
  storage:
    size: 10Gi
    className: ""
  bucket:
    name: ""
    prefix: ""
    endpoint: ""
    region: us-east-1
    # A Secret with the keys `access-key-id` and `secret-access-key`.
    secretName: strongroom-backup
    ca: ""

audit:
  # Older records are pruned. Empty keeps all.
  maxAge: 400d

# Lets service accounts assume roles.
oidc:
  # The cluster's issuer, and the JWK set that the API server publishes at /openid/v1/jwks.
  issuer: ""
  keys: ""
  audiences: [sts.amazonaws.com]

console:
  enabled: true

s3:
  enabled: false
  # Domains for virtual-hosted-style requests.
  domains: []
  # The volume for objects, unless `store.url` is set. Backups do not include it.
  storage:
    size: 50Gi
    className: ""
  # A remote S3 store, which three replicas require.
  store:
    url: ""
    region: us-east-1
    # A Secret with the key `credentials`, an AWS credentials file.
    secretName: strongroom-store
    ca: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}

service:
  type: ClusterIP
  annotations: {}
  # Listeners of `extraConfig`, such as {name: hsm, port: 2223}.
  extraPorts: []

# Closes the link and join ports of three replicas to other pods, and opens the remaining ports to
# all. Policies add up, so disable this one if your own are stricter.
networkPolicy:
  enabled: true

serviceMonitor:
  enabled: false
  interval: 30s
  # The labels by which your Prometheus selects ServiceMonitors.
  labels: {}

# "[::]" in a cluster with IPv6.
listenAddress: 0.0.0.0
logFormat: json
requireSecretMemory: false

# Further tables of strongroom.toml. They go into a ConfigMap, so name secrets only as files.
extraConfig: ""
# Secrets for those tables. Each is mounted at /secrets/extra/NAME.
extraSecrets: []

resources:
  requests: {cpu: 250m, memory: 512Mi}

# `required` gives each replica its own machine; `preferred` lets replicas share one.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # The default policy would open every file in the data folder to the group at each start.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

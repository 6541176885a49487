{{/* The journal's mode. YAML reads an unquoted `off` as false. */}}
{{- define "strongroom.journal" -}}
{{- ternary "off" "required" (has (dig "journal" "" .Values.backup | toString) (list "off" "false")) -}}
{{- end -}}

{{/* The hosts that are reached without the proxy, separated by commas. */}}
{{- define "strongroom.noProxy" -}}
{{- concat (list ".svc" ".cluster.local") (default list .Values.proxy.noProxy) | join "," -}}
{{- end -}}

{{/* The API server from which pods fetch the keys of the cluster's issuer, if they do. */}}
{{- define "strongroom.apiServer" -}}
{{- if and .Values.oidc.issuer (not .Values.oidc.keys) -}}
{{- dig "apiServer" "https://kubernetes.default.svc" .Values.oidc -}}
{{- end -}}
{{- end -}}

{{/* strongroom.toml. JSON's strings and arrays are also TOML's. */}}
{{- define "strongroom.config" -}}
{{- $name := include "strongroom.name" . -}}
{{- $host := .Values.listenAddress -}}
# The volume belongs to root, so the server creates its own folder in it.
data = "/data/server"
listen = "{{ $host }}:4599"
require_secret_memory = {{ .Values.requireSecretMemory }}
enforce_fips_mode = {{ ne (toString .Values.enforceFipsMode) "false" }}

[tls]
certificate = "/secrets/tls/tls.crt"
key = "/secrets/tls/tls.key"
expiry_notice_hours = {{ int .Values.tls.expiryNoticeHours }}
{{- with .Values.unseal.kms }}
{{- if .key }}

[seal.kms]
endpoint = {{ toJson .endpoint }}
region = {{ toJson .region }}
key = {{ toJson .key }}
credentials_file = "/secrets/kms/credentials"
{{- if .ca }}
ca = "kms-ca.pem"
{{- end }}
{{- else }}

[seal]
credential = "passphrase"
{{- end }}
{{- end }}

[metrics]
listen = "{{ $host }}:4600"

[log]
format = {{ toJson .Values.logFormat }}
{{- if .Values.console.enabled }}

[console]
listen = "{{ $host }}:4443"
{{- with .Values.console.statusAccounts }}
status_accounts = {{ toJson . }}
{{- end }}
{{- end }}
{{- if (.Values.vault).enabled }}

[vault]
listen = "{{ $host }}:8200"
{{- with .Values.vault.audiences }}
audiences = {{ toJson . }}
{{- end }}
{{- end }}
{{- if (.Values.standby).enabled }}

[standby]
serve = true
main_site = {{ toJson .Values.standby.mainSite }}
{{- range $setting, $value := dict "max_age" .Values.standby.maxAge "follow" .Values.standby.follow }}
{{- with $value }}
{{ $setting }} = {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}
{{- with (.Values.proxy).url }}

[proxy]
url = {{ toJson . }}
no_proxy = {{ include "strongroom.noProxy" $ | splitList "," | toJson }}
{{- if $.Values.proxy.secretName }}
credentials_file = "/secrets/proxy/credentials"
{{- end }}
{{- end }}
{{- with .Values.audit.maxAge }}

[audit]
max_age = {{ toJson . }}
{{- end }}
{{- with (.Values.health).accept }}

[health]
accept = {{ toJson . }}
{{- end }}

[backup]
interval = {{ toJson .Values.backup.interval }}
keep = {{ int .Values.backup.keep }}
{{- if eq (toString .Values.backup.includeObjects) "false" }}
include_objects = false
{{- end }}
journal = {{ include "strongroom.journal" . | toJson }}
{{- with .Values.backup.bucket }}
{{- if .name }}
bucket = {{ toJson .name }}
{{- with .prefix }}
prefix = {{ toJson . }}
{{- end }}
{{- if eq (default "path" .addressing) "virtual" }}
addressing = "virtual"
{{- end }}

[backup.s3]
endpoint = {{ toJson .endpoint }}
region = {{ toJson .region }}
access_key_id_file = "/secrets/backup/access-key-id"
secret_access_key_file = "/secrets/backup/secret-access-key"
{{- if .ca }}
ca = "backup-ca.pem"
{{- end }}
{{- else }}
folder = "{{ if $.Values.backup.sharedClaim }}/shared-backups{{ else }}/backups{{ end }}"
{{- end }}
{{- end }}
{{- if .Values.oidc.issuer }}

[[oidc]]
issuer = {{ toJson .Values.oidc.issuer }}
{{- if .Values.oidc.keys }}
keys = "oidc-keys.json"
{{- end }}
{{- with include "strongroom.apiServer" . }}
discovery_url = {{ printf "%s/.well-known/openid-configuration" . | toJson }}
ca = "/secrets/oidc-discovery/ca.crt"
token_file = "/secrets/oidc-discovery/token"
{{- end }}
audiences = {{ toJson .Values.oidc.audiences }}
{{- end }}
{{- with and (.Values.signIn).issuer .Values.signIn }}

[[oidc]]
issuer = {{ toJson .issuer }}
audiences = [{{ toJson .clientId }}]
{{- if .ca }}
ca = "sign-in-ca.pem"
{{- end }}
{{- with .discoveryUrl }}
discovery_url = {{ toJson . }}
{{- end }}
{{- with .refreshSeconds }}
refresh_seconds = {{ int . }}
{{- end }}

[oidc.sign_in]
client_id = {{ toJson .clientId }}
{{- if .secretName }}
client_secret_file = "/secrets/oidc-client/client-secret"
{{- end }}
{{- range $setting, $value := dict "label" .label "scopes" .scopes "groups_claim" .groupsClaim "login_port" .loginPort }}
{{- with $value }}
{{ $setting }} = {{ toJson . }}
{{- end }}
{{- end }}
roles = [
{{- range .roles }}
  { arn = {{ toJson .arn }}{{ with .groups }}, groups = {{ toJson . }}{{ end }} },
{{- end }}
]
{{- end }}
{{- if .Values.s3.enabled }}

[[service]]
principal = "s3.amazonaws.com"
socket = "/run/strongroom/s3/s3.sock"
{{- end }}
{{- if (.Values.kmip).enabled }}

[[service]]
principal = "{{ .Values.kmip.account }}.kmip.amazonaws.com"
socket = "/run/strongroom-kmip/socket/kmip.sock"
{{- end }}
{{- if include "strongroom.clustered" . }}

[cluster]
listen = "{{ $host }}:4601"

[cluster.etcd]
endpoints = {{ join "," .Values.etcd.endpoints | toJson }}
ca = "/secrets/etcd/ca.crt"
certificate = "/secrets/etcd/tls.crt"
key = "/secrets/etcd/tls.key"

[cluster.join]
listen = "{{ $host }}:4602"
credential_file = "/secrets/join/credential"
nodes = [
{{- range until (int .Values.replicas) }}
  "{{ $name }}-{{ . }}.{{ $name }}-pods.{{ include "strongroom.namespace" $ }}.svc:4602",
{{- end }}
]
{{- end }}
{{- with .Values.extraConfig }}

{{ trim . }}
{{- end }}
{{ end -}}

{{/* The files that are read only at startup, as the data of a ConfigMap. */}}
{{- define "strongroom.files" -}}
{{- $files := dict "strongroom.toml" (include "strongroom.config" .) -}}
{{- range $name, $table := dict "kms" .Values.unseal.kms "backup" .Values.backup.bucket "store" .Values.s3.store "sign-in" (default dict .Values.signIn) -}}
{{- with $table.ca }}{{ $_ := set $files (printf "%s-ca.pem" $name) . }}{{ end -}}
{{- end -}}
{{- toYaml $files -}}
{{- end -}}

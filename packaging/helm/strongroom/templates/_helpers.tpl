{{/*
`helm upgrade --reuse-values` keeps the defaults of the installed chart. Templates must therefore work
without any value that values.schema.json does not require.
*/}}

{{/* The name of the release's objects. A StatefulSet's name must leave room for a revision hash. */}}
{{- define "strongroom.name" -}}
{{- $suffix := default "strongroom" .Values.nameOverride -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name $suffix) (contains $suffix .Release.Name) -}}
{{- $name = default $name .Values.fullnameOverride -}}
{{- if gt (len $name) 52 -}}
{{- fail (printf "the name %s has more than 52 characters; choose a shorter release name, or set fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "strongroom.namespace" -}}
{{- default .Release.Namespace .Values.namespaceOverride -}}
{{- end -}}

{{/* The selector is immutable, so it does not follow an alias of the chart. */}}
{{- define "strongroom.selector" -}}
app.kubernetes.io/name: {{ coalesce .Values.nameOverride .Values.fullnameOverride "strongroom" | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "strongroom.labels" -}}
{{ include "strongroom.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* Takes an indentation and a dictionary, and writes the entries that are not empty on new lines. */}}
{{- define "strongroom.fields" -}}
{{- range $field, $value := last . }}
{{- if $value }}
{{- dict $field $value | toYaml | nindent (first $) }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Adds the common labels and annotations of `root` to an object's own `labels` and `annotations`. */}}
{{- define "strongroom.labelsAndAnnotations" -}}
{{- $labels := merge (include "strongroom.labels" .root | fromYaml) (default dict .labels) (default dict .root.Values.commonLabels) -}}
{{- $annotations := merge dict (default dict .annotations) (default dict .root.Values.commonAnnotations) -}}
{{- dict "labels" $labels "annotations" $annotations | list 0 | include "strongroom.fields" -}}
{{- end -}}

{{/* An object's metadata without its name, from the same arguments. */}}
{{- define "strongroom.metadata" -}}
namespace: {{ include "strongroom.namespace" .root | quote }}
{{- include "strongroom.labelsAndAnnotations" . }}
{{- end -}}

{{- define "strongroom.serviceAccount" -}}
{{- $account := default dict .Values.serviceAccount -}}
{{- coalesce $account.name (and $account.create (include "strongroom.name" .)) "default" -}}
{{- end -}}

{{/* The URL at which people reach the API. */}}
{{- define "strongroom.url" -}}
{{- $url := .Values.url -}}
{{- if (.Values.ingress).enabled -}}
{{- range .Values.ingress.hosts -}}
{{- if and (not $url) (eq (default "api" .port) "api") (not (contains "*" .host)) -}}
{{- $url = printf "https://%s" .host -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $port := int (include "strongroom.ports" . | fromYaml).api -}}
{{- default (printf "https://%s.%s.svc:%d" (include "strongroom.name" .) (include "strongroom.namespace" .) $port) $url -}}
{{- end -}}

{{/* The Service's port for each enabled listener, as YAML. */}}
{{- define "strongroom.ports" -}}
{{- $ports := default dict .Values.service.ports -}}
api: {{ default 4599 $ports.api }}
{{- if .Values.console.enabled }}
console: {{ default 4443 $ports.console }}
{{- end }}
{{- if .Values.s3.enabled }}
s3: {{ default 9000 $ports.s3 }}
{{- end }}
{{- if (.Values.kmip).enabled }}
kmip: {{ default 5696 $ports.kmip }}
{{- end }}
{{- if (.Values.vault).enabled }}
vault: {{ default 8200 $ports.vault }}
{{- end }}
{{- end -}}

{{/* Not empty if the pods are nodes of a cluster. */}}
{{- define "strongroom.clustered" -}}
{{- if gt (int .Values.replicas) 1 }}true{{ end -}}
{{- end -}}

{{/* The specification of a claim, from a `storage` value. */}}
{{- define "strongroom.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests:
    storage: {{ quote .size }}
{{- end -}}

{{/* What all containers share. */}}
{{- define "strongroom.container" -}}
{{- with .Values.image -}}
image: "{{ with .registry }}{{ . }}/{{ end }}{{ .repository }}:{{ default $.Chart.AppVersion .tag }}{{ with .digest }}@{{ . }}{{ end }}"
{{- end }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
workingDir: /etc/strongroom
terminationMessagePolicy: FallbackToLogsOnError
{{- $restricted := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
securityContext:
  {{- mergeOverwrite $restricted (default dict .Values.securityContext) | toYaml | nindent 2 }}
{{- end -}}

{{/* Keeps a stopping container serving until the Service has stopped sending it connections. */}}
{{- define "strongroom.drain" -}}
lifecycle:
  preStop:
    sleep: {seconds: 5}
{{- end -}}

{{/* The Secrets that the configuration refers to, by their folder in /secrets, as YAML. */}}
{{- define "strongroom.secrets" -}}
tls: {{ quote .Values.tls.secretName }}
{{- if .Values.unseal.kms.key }}
kms: {{ quote .Values.unseal.kms.secretName }}
{{- else }}
unseal: {{ quote .Values.unseal.secretName }}
{{- end }}
{{- if include "strongroom.clustered" . }}
etcd: {{ quote .Values.etcd.secretName }}
join: {{ quote .Values.join.secretName }}
{{- end }}
{{- if and (.Values.proxy).url (.Values.proxy).secretName }}
proxy: {{ quote .Values.proxy.secretName }}
{{- end }}
{{- with (.Values.signIn).secretName }}
oidc-client: {{ quote . }}
{{- end }}
{{- if .Values.backup.bucket.name }}
backup: {{ quote .Values.backup.bucket.secretName }}
{{- end }}
{{- end -}}

{{/* The environment of the server and of its initialization. */}}
{{- define "strongroom.environment" -}}
- {name: CREDENTIALS_DIRECTORY, value: /secrets/unseal}
{{- /* An earlier image would refuse the setting `url`, but ignores this variable. */}}
- {name: STRONGROOM_URL, value: {{ include "strongroom.url" . | quote }}}
{{- /* Without an init container, the server recovers a lost volume itself. */}}
{{- if not (or .Values.initialize .Values.unseal.kms.key (include "strongroom.clustered" .)) }}
- {name: STRONGROOM_RECOVERY_SECRET_FILE, value: /secrets/unseal/passphrase}
{{- end }}
{{- if include "strongroom.clustered" . }}
- name: STRONGROOM_NODE_NAME
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
# A pod's name can resolve to its former address for half a minute, so nodes announce addresses.
- name: STRONGROOM_NODE_ADDRESS
  valueFrom:
    fieldRef: {fieldPath: status.podIP}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The mounts of the server and of its initialization. */}}
{{- define "strongroom.mounts" -}}
- {name: config, mountPath: /etc/strongroom, readOnly: true}
- {name: data, mountPath: /data}
- {name: tmp, mountPath: /tmp}
- {name: backups, mountPath: /backups}
{{- if .Values.backup.sharedClaim }}
- {name: backup, mountPath: /shared-backups}
{{- end }}
{{- if .Values.s3.enabled }}
- {name: sockets, mountPath: /run/strongroom}
{{- end }}
{{- if (.Values.kmip).enabled }}
- {name: kmip-socket, mountPath: /run/strongroom-kmip}
{{- end }}
{{- range $folder, $_ := include "strongroom.secrets" . | fromYaml }}
- {name: {{ $folder }}, mountPath: /secrets/{{ $folder }}, readOnly: true}
{{- end }}
{{- if include "strongroom.apiServer" . }}
- {name: oidc-discovery, mountPath: /secrets/oidc-discovery, readOnly: true}
{{- end }}
{{- range $index, $name := .Values.extraSecrets }}
- {name: extra-{{ $index }}, mountPath: /secrets/extra/{{ $name }}, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

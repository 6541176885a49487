{{/* The name of the release's objects. A StatefulSet's name must leave room for a revision hash. */}}
{{- define "strongroom.name" -}}
{{- $name := ternary .Release.Name (printf "%s-strongroom" .Release.Name) (contains "strongroom" .Release.Name) -}}
{{- if gt (len $name) 52 -}}
{{- fail (printf "the name %s has more than 52 characters; choose a shorter release name" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "strongroom.selector" -}}
app.kubernetes.io/name: strongroom
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "strongroom.labels" -}}
{{ include "strongroom.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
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
image: {{ printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
workingDir: /etc/strongroom
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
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
{{- if .Values.backup.bucket.name }}
backup: {{ quote .Values.backup.bucket.secretName }}
{{- end }}
{{- end -}}

{{/* The environment of the server and of its initialization. */}}
{{- define "strongroom.environment" -}}
- {name: CREDENTIALS_DIRECTORY, value: /secrets/unseal}
{{- if include "strongroom.clustered" . }}
- name: STRONGROOM_NODE_NAME
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
# A pod's name can resolve to its former address for half a minute, so nodes announce addresses.
- name: STRONGROOM_NODE_ADDRESS
  valueFrom:
    fieldRef: {fieldPath: status.podIP}
{{- end }}
{{- end -}}

{{/* The mounts of the server and of its initialization. */}}
{{- define "strongroom.mounts" -}}
- {name: config, mountPath: /etc/strongroom, readOnly: true}
- {name: data, mountPath: /data}
- {name: tmp, mountPath: /tmp}
- {name: backups, mountPath: /backups}
{{- if .Values.s3.enabled }}
- {name: sockets, mountPath: /run/strongroom}
{{- end }}
{{- range $folder, $_ := include "strongroom.secrets" . | fromYaml }}
- {name: {{ $folder }}, mountPath: /secrets/{{ $folder }}, readOnly: true}
{{- end }}
{{- range $index, $name := .Values.extraSecrets }}
- {name: extra-{{ $index }}, mountPath: /secrets/extra/{{ $name }}, readOnly: true}
{{- end }}
{{- end -}}

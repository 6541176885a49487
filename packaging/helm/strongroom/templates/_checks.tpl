{{/* Refuses combinations of values. values.schema.json checks each value by itself. */}}
{{- define "strongroom.check" -}}
{{- $clustered := include "strongroom.clustered" . -}}
{{- /* Otherwise pods would start with a store in the wrong place. */ -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "strongroom.name" .) -}}
{{- if and $installed (not .Values.maintenance) -}}
{{- if ne (contains "\n[cluster]\n" (dig "data" "strongroom.toml" "" $installed)) (not (empty $clustered)) -}}
{{- fail "to change replicas, set maintenance to true and move the store; see docs/operations/helm.md" -}}
{{- end -}}
{{- end -}}
{{- range $label, $_ := include "strongroom.labels" . | fromYaml -}}
{{- if or (hasKey $.Values.podLabels $label) (hasKey $.Values.serviceMonitor.labels $label) -}}
{{- fail (printf "the chart sets the label %s; remove it from your values" $label) -}}
{{- end -}}
{{- end -}}
{{- with .Values -}}
{{- range list "checksum/config" "kubectl.kubernetes.io/default-container" -}}
{{- if hasKey $.Values.podAnnotations . -}}
{{- fail (printf "the chart sets the annotation %s; remove it from your values" .) -}}
{{- end -}}
{{- end -}}
{{- if not .image.repository -}}
{{- fail "set image.repository to where you pushed the image; see docs/operations/helm.md" -}}
{{- end -}}
{{- if and $clustered (not .etcd.endpoints) -}}
{{- fail "three replicas share their store in etcd; set etcd.endpoints" -}}
{{- end -}}
{{- if and .etcd.endpoints (not $clustered) -}}
{{- fail "a single server does not use etcd; set replicas to 3, or remove etcd.endpoints" -}}
{{- end -}}
{{- if and .s3.enabled $clustered (not .s3.store.url) -}}
{{- fail "three replicas cannot share a volume for objects; set s3.store.url" -}}
{{- end -}}
{{- if and (or .s3.store.url .s3.domains) (not .s3.enabled) -}}
{{- fail "s3.store.url and s3.domains are for the S3 gateway; set s3.enabled to true" -}}
{{- end -}}
{{- if and .s3.store.ca (not .s3.store.url) -}}
{{- fail "s3.store.ca is for a remote store; set s3.store.url" -}}
{{- end -}}
{{- if ne (empty .oidc.issuer) (empty .oidc.keys) -}}
{{- fail "set both oidc.issuer and oidc.keys" -}}
{{- end -}}
{{- if and (or .unseal.kms.key .unseal.kms.endpoint .unseal.kms.ca) (not (and .unseal.kms.key .unseal.kms.endpoint)) -}}
{{- fail "set both unseal.kms.key and unseal.kms.endpoint" -}}
{{- end -}}
{{- with .backup.bucket -}}
{{- if and (or .name .endpoint .prefix .ca) (not (and .name .endpoint)) -}}
{{- fail "set both backup.bucket.name and backup.bucket.endpoint" -}}
{{- end -}}
{{- end -}}
{{- /* The schema could refuse these too, but its message would print the value. */ -}}
{{- $public := dict "unseal.kms.ca" .unseal.kms.ca "backup.bucket.ca" .backup.bucket.ca "s3.store.ca" .s3.store.ca "oidc.keys" .oidc.keys "extraConfig" .extraConfig -}}
{{- range $name, $text := $public -}}
{{- if regexMatch `PRIVATE KEY-----|"[dk]"\s*:` $text -}}
{{- fail (printf "%s contains a private key, which would be stored in a ConfigMap; remove it" $name) -}}
{{- end -}}
{{- end -}}
{{- $urls := dict "unseal.kms.endpoint" .unseal.kms.endpoint "backup.bucket.endpoint" .backup.bucket.endpoint "s3.store.url" .s3.store.url -}}
{{- range $name, $url := $urls -}}
{{- if contains "@" $url -}}
{{- fail (printf "%s contains credentials; put them into its Secret" $name) -}}
{{- end -}}
{{- end -}}
{{- if and .extraConfig (not (regexMatch `^(\s*#.*\n)*\s*\[` .extraConfig)) -}}
{{- fail "extraConfig must begin with a [table], because it follows other tables" -}}
{{- end -}}
{{- end -}}
{{- end -}}

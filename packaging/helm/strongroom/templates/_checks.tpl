{{/* Refuses combinations of values. values.schema.json checks each value by itself. */}}
{{- define "strongroom.check" -}}
{{- $clustered := include "strongroom.clustered" . -}}
{{- with .Values -}}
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
{{- if and .s3.store.url (not .s3.enabled) -}}
{{- fail "s3.store.url is for the S3 gateway; set s3.enabled to true" -}}
{{- end -}}
{{- if ne (empty .oidc.issuer) (empty .oidc.keys) -}}
{{- fail "set both oidc.issuer and oidc.keys" -}}
{{- end -}}
{{- if ne (empty .unseal.kms.key) (empty .unseal.kms.endpoint) -}}
{{- fail "set both unseal.kms.key and unseal.kms.endpoint" -}}
{{- end -}}
{{- if ne (empty .backup.bucket.name) (empty .backup.bucket.endpoint) -}}
{{- fail "set both backup.bucket.name and backup.bucket.endpoint" -}}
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

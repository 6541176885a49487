{{- include "strongroom.check" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "strongroom.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "strongroom.labels" . | nindent 4 }}
data:
  {{- include "strongroom.files" . | nindent 2 }}
  {{- with .Values.oidc.keys }}
  oidc-keys.json: {{ toJson . }}
  {{- end }}

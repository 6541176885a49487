{{- /* A budget for a single server would only block the draining of its machine. */ -}}
{{- if include "strongroom.clustered" . -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "strongroom.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "strongroom.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "strongroom.selector" . | nindent 6 }}
{{- end }}

{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "strongroom.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- merge (include "strongroom.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  # The alert rules in packaging/prometheus-alerts.yml expect job="strongroom".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "strongroom.selector" . | nindent 6 }}
      app.kubernetes.io/component: pods
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # Prometheus would rename the metrics' own label `service` to exported_service.
      honorLabels: true
{{- end }}

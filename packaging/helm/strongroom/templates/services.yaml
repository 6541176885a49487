{{- $name := include "strongroom.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "strongroom.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "strongroom.selector" . | nindent 4 }}
  ports:
    - {name: api, port: 4599, targetPort: api}
    {{- if .Values.console.enabled }}
    - {name: console, port: 4443, targetPort: console}
    {{- end }}
    {{- if .Values.s3.enabled }}
    - {name: s3, port: 9000, targetPort: s3}
    {{- end }}
    {{- range .Values.service.extraPorts }}
    - {name: {{ quote .name }}, port: {{ int .port }}}
    {{- end }}
---
# Names each pod, ready or not: nodes join before they are ready, and a sealed server has metrics.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-pods
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "strongroom.labels" . | nindent 4 }}
    app.kubernetes.io/component: pods
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "strongroom.selector" . | nindent 4 }}
  ports:
    - {name: metrics, port: 4600}
    {{- if include "strongroom.clustered" . }}
    - {name: link, port: 4601}
    - {name: join, port: 4602}
    {{- end }}

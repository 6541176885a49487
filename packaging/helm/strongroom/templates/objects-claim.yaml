{{- /* Not a template of the StatefulSet, so that an upgrade can enable the gateway. */ -}}
{{- if and .Values.s3.enabled (not .Values.s3.store.url) -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "strongroom.name" . }}-objects
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "strongroom.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  {{- include "strongroom.claim" .Values.s3.storage | nindent 2 }}
{{- end }}

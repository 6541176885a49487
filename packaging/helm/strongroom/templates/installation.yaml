{{- /* The init container records here that the installation has a server, and then never creates another. */ -}}
{{- $name := printf "%s-installed" (include "strongroom.name" .) -}}
# It has no `data`, so that an upgrade or a rollback keeps the record.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "strongroom.metadata" (dict "root" $) | nindent 2 }}
{{- if .Values.initialize }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "strongroom.metadata" (dict "root" $) | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ $name }}]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "strongroom.metadata" (dict "root" $) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - kind: ServiceAccount
    name: {{ include "strongroom.serviceAccount" . | quote }}
    namespace: {{ include "strongroom.namespace" . | quote }}
{{- end }}

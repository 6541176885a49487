{{- $name := include "strongroom.name" . -}}
{{- $clustered := include "strongroom.clustered" . -}}
{{- $initializes := and .Values.initialize (not .Values.maintenance) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "strongroom.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-pods
  # A node can need the others to become ready. Upgrades still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "strongroom.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "strongroom.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: server
        checksum/config: {{ include "strongroom.files" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      # A Service called strongroom would otherwise set variables that begin with STRONGROOM_.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 90
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if $clustered }}
      {{- $peers := dict "matchLabels" (include "strongroom.selector" . | fromYaml) | toJson }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {{ $peers }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector: {{ $peers }}
            {{- if eq .Values.antiAffinity "preferred" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {{ $peers }}
            {{- end }}
      {{- end }}
      {{- if $initializes }}
      initContainers:
        - name: init
          {{- include "strongroom.container" . | nindent 10 }}
          args:
            - init
            - --config=strongroom.toml
            - --unattended
            - --secret-file=/secrets/unseal/passphrase
            {{- if $clustered }}
            - {{ printf "--store=etcd://%s/%s" (join "," .Values.etcd.endpoints) .Values.etcd.prefix | quote }}
            {{- end }}
          env:
            {{- include "strongroom.environment" . | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "strongroom.mounts" . | nindent 12 }}
            {{- if .Values.unseal.kms.key }}
            - {name: unseal, mountPath: /secrets/unseal, readOnly: true}
            {{- end }}
      {{- end }}
      containers:
        - name: server
          {{- include "strongroom.container" . | nindent 10 }}
          env:
            {{- include "strongroom.environment" . | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "strongroom.mounts" . | nindent 12 }}
          {{- if .Values.maintenance }}
          args: [pause]
          {{- else }}
          args: [serve, --config=strongroom.toml]
          ports:
            - {name: api, containerPort: 4599}
            - {name: metrics, containerPort: 4600}
            {{- if .Values.console.enabled }}
            - {name: console, containerPort: 4443}
            {{- end }}
            {{- if $clustered }}
            - {name: link, containerPort: 4601}
            - {name: join, containerPort: 4602}
            {{- end }}
          # A node without data does not open this port until it has been invited.
          startupProbe:
            httpGet: {path: /health, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /health, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ready, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          {{- include "strongroom.drain" . | nindent 10 }}
          {{- end }}
        {{- if and .Values.s3.enabled (not .Values.maintenance) }}
        - name: s3
          {{- include "strongroom.container" . | nindent 10 }}
          args:
            - s3
            - --service=/run/strongroom/s3/s3.sock
            - --listen={{ .Values.listenAddress }}:9000
            - --certificate=/secrets/tls/tls.crt
            - --key=/secrets/tls/tls.key
            - --log-format={{ .Values.logFormat }}
            {{- range .Values.s3.domains }}
            - --domain={{ . }}
            {{- end }}
            {{- with .Values.s3.store }}
            {{- if .url }}
            - {{ printf "--store=%s" .url | quote }}
            - --store-region={{ .region }}
            - --store-credentials=/secrets/store/credentials
            {{- if .ca }}
            - --store-ca=store-ca.pem
            {{- end }}
            {{- else }}
            - --folder=/objects/s3
            {{- end }}
            {{- end }}
          ports:
            - {name: s3, containerPort: 9000}
          readinessProbe:
            tcpSocket: {port: s3}
            periodSeconds: 5
          {{- include "strongroom.drain" . | nindent 10 }}
          resources:
            {{- toYaml .Values.s3.resources | nindent 12 }}
          # The gateway gets neither the data folder nor a way to unseal it.
          volumeMounts:
            - {name: config, mountPath: /etc/strongroom, readOnly: true}
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
            - {name: sockets, mountPath: /run/strongroom, readOnly: true}
            {{- if .Values.s3.store.url }}
            - {name: store, mountPath: /secrets/store, readOnly: true}
            {{- else }}
            - {name: objects, mountPath: /objects}
            {{- end }}
        {{- end }}
      # Files of Secrets belong to root and the fsGroup. 288 is the mode 0440.
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        - name: tmp
          emptyDir: {}
        {{- range $folder, $secret := include "strongroom.secrets" . | fromYaml }}
        - name: {{ $folder }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 288}
        {{- end }}
        {{- if and $initializes .Values.unseal.kms.key }}
        - name: unseal
          secret: {secretName: {{ quote .Values.unseal.secretName }}, defaultMode: 288, optional: true}
        {{- end }}
        {{- range $index, $secret := .Values.extraSecrets }}
        - name: extra-{{ $index }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 288}
        {{- end }}
        {{- if .Values.s3.enabled }}
        - name: sockets
          emptyDir: {}
        {{- if .Values.s3.store.url }}
        - name: store
          secret: {secretName: {{ quote .Values.s3.store.secretName }}, defaultMode: 288}
        {{- else }}
        - name: objects
          persistentVolumeClaim: {claimName: {{ $name }}-objects}
        {{- end }}
        {{- end }}
  # These are immutable, so they have no label that changes with the version, and no condition.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "strongroom.claim" .Values.storage | nindent 8 }}
    - metadata:
        name: backups
      spec:
        {{- include "strongroom.claim" .Values.backup.storage | nindent 8 }}

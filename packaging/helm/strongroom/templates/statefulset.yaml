{{- $name := include "strongroom.name" . -}}
{{- $clustered := include "strongroom.clustered" . -}}
{{- $initializes := and .Values.initialize (not .Values.maintenance) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "strongroom.metadata" (dict "root" $ "annotations" .Values.statefulSetAnnotations) | nindent 2 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-pods
  # A node can need the others to become ready. Upgrades still replace one pod at a time.
  podManagementPolicy: Parallel
  {{- pick .Values "updateStrategy" "minReadySeconds" "revisionHistoryLimit" | list 2 | include "strongroom.fields" }}
  selector:
    matchLabels:
      {{- include "strongroom.selector" . | nindent 6 }}
  template:
    metadata:
      {{- $annotations := dict "kubectl.kubernetes.io/default-container" "server" "checksum/config" (include "strongroom.files" . | sha256sum) }}
      {{- include "strongroom.labelsAndAnnotations" (dict "root" $ "labels" .Values.podLabels "annotations" (merge $annotations .Values.podAnnotations)) | trim | nindent 6 }}
    spec:
      {{- /* If the name were omitted, an upgrade would keep the previous account through a deprecated field. */}}
      serviceAccountName: {{ include "strongroom.serviceAccount" . | quote }}
      automountServiceAccountToken: {{ default false (.Values.serviceAccount).automount }}
      # A Service called strongroom would otherwise set variables that begin with STRONGROOM_.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ default 90 .Values.terminationGracePeriodSeconds | int }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- $pullSecrets := list }}
      {{- range list .Values.image.pullSecrets .Values.imagePullSecrets (.Values.global).imagePullSecrets }}
      {{- /* Other charts may give the global value another type. */}}
      {{- range ternary . list (kindIs "slice" .) }}
      {{- $pullSecrets = append $pullSecrets (ternary (dict "name" .) . (kindIs "string" .)) }}
      {{- end }}
      {{- end }}
      {{- dict "imagePullSecrets" (uniq $pullSecrets) | list 6 | include "strongroom.fields" }}
      {{- pick .Values "runtimeClassName" "dnsPolicy" "dnsConfig" "hostAliases" | list 6 | include "strongroom.fields" }}
      {{- include "strongroom.scheduling" . }}
      {{- if or $initializes .Values.extraInitContainers }}
      initContainers:
        {{- with .Values.extraInitContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      {{- if $initializes }}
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
            - name: STRONGROOM_INITIALIZED
              valueFrom:
                configMapKeyRef: {name: {{ $name }}-installed, key: initialized, optional: true}
            - name: STRONGROOM_INSTALLATION_URL
              value: https://kubernetes.default.svc/api/v1/namespaces/{{ include "strongroom.namespace" . }}/configmaps/{{ $name }}-installed
            - {name: STRONGROOM_INSTALLATION_CREDENTIALS, value: /secrets/installation}
          {{- dict "envFrom" .Values.extraEnvFrom | list 10 | include "strongroom.fields" }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "strongroom.mounts" . | nindent 12 }}
            - {name: installation, mountPath: /secrets/installation, readOnly: true}
            {{- if .Values.unseal.kms.key }}
            - {name: unseal, mountPath: /secrets/unseal, readOnly: true}
            {{- end }}
      {{- end }}
      containers:
        - name: server
          {{- include "strongroom.container" . | nindent 10 }}
          env:
            {{- include "strongroom.environment" . | nindent 12 }}
          {{- dict "envFrom" .Values.extraEnvFrom | list 10 | include "strongroom.fields" }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "strongroom.mounts" . | nindent 12 }}
            {{- if and .Values.s3.enabled (not .Values.s3.store.url) }}
            # Scheduled backups read the objects. Only a restore writes them.
            - {name: objects, mountPath: /objects, readOnly: {{ not .Values.maintenance }}}
            {{- end }}
          {{- if .Values.maintenance }}
          args: [pause]
          {{- else }}
          args: [serve, --config=strongroom.toml{{ if .Values.hold }}, --hold{{ end }}]
          ports:
            - {name: api, containerPort: 4599}
            - {name: metrics, containerPort: 4600}
            {{- if .Values.console.enabled }}
            - {name: console, containerPort: 4443}
            {{- end }}
            {{- if (.Values.vault).enabled }}
            - {name: vault, containerPort: 8200}
            {{- end }}
            {{- if $clustered }}
            - {name: link, containerPort: 4601}
            - {name: join, containerPort: 4602}
            {{- end }}
          # A node without data does not open this port until it has been invited.
          startupProbe:
            httpGet: {path: /health, port: metrics}
            {{- mergeOverwrite (dict "periodSeconds" 2 "timeoutSeconds" 2 "failureThreshold" 900) (default dict .Values.startupProbe) | toYaml | nindent 12 }}
          livenessProbe:
            httpGet: {path: /health, port: metrics}
            {{- mergeOverwrite (dict "periodSeconds" 10 "timeoutSeconds" 5 "failureThreshold" 6) (default dict .Values.livenessProbe) | toYaml | nindent 12 }}
          readinessProbe:
            httpGet: {path: /ready, port: metrics}
            {{- mergeOverwrite (dict "periodSeconds" 2 "timeoutSeconds" 2 "failureThreshold" 2) (default dict .Values.readinessProbe) | toYaml | nindent 12 }}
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
            {{- with ($.Values.proxy).url }}
            - {{ printf "--proxy=%s" . | quote }}
            - {{ include "strongroom.noProxy" $ | printf "--no-proxy=%s" | quote }}
            {{- if $.Values.proxy.secretName }}
            - --proxy-credentials=/secrets/proxy/credentials
            {{- end }}
            {{- end }}
            {{- else }}
            - --folder=/objects/s3
            {{- end }}
            {{- end }}
          {{- dict "env" .Values.s3.extraEnv "envFrom" .Values.s3.extraEnvFrom | list 10 | include "strongroom.fields" }}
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
            - {name: {{ if .Values.s3.tlsSecretName }}s3-tls{{ else }}tls{{ end }}, mountPath: /secrets/tls, readOnly: true}
            - {name: sockets, mountPath: /run/strongroom, readOnly: true}
            {{- if .Values.s3.store.url }}
            - {name: store, mountPath: /secrets/store, readOnly: true}
            {{- if and (.Values.proxy).url (.Values.proxy).secretName }}
            - {name: proxy, mountPath: /secrets/proxy, readOnly: true}
            {{- end }}
            {{- else }}
            - {name: objects, mountPath: /objects}
            {{- end }}
            {{- with .Values.s3.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- end }}
        {{- if and (.Values.kmip).enabled (not .Values.maintenance) }}
        - name: kmip
          {{- include "strongroom.container" . | nindent 10 }}
          args:
            - kmip
            - --service=/run/strongroom-kmip/socket/kmip.sock
            - --listen={{ .Values.listenAddress }}:5696
            - --region={{ default "us-east-1" .Values.kmip.region }}
            - --certificate=/secrets/tls/tls.crt
            - --key=/secrets/tls/tls.key
            - --log-format={{ .Values.logFormat }}
          ports:
            - {name: kmip, containerPort: 5696}
          readinessProbe:
            tcpSocket: {port: kmip}
            periodSeconds: 5
          {{- include "strongroom.drain" . | nindent 10 }}
          {{- pick .Values.kmip "resources" | list 10 | include "strongroom.fields" }}
          # Its socket has its own volume, so that neither gateway can act as the other.
          volumeMounts:
            - {name: config, mountPath: /etc/strongroom, readOnly: true}
            - {name: {{ if .Values.kmip.tlsSecretName }}kmip-tls{{ else }}tls{{ end }}, mountPath: /secrets/tls, readOnly: true}
            - {name: kmip-socket, mountPath: /run/strongroom-kmip, readOnly: true}
        {{- end }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      # Files of Secrets belong to root and the fsGroup. 288 is the mode 0440.
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        - name: tmp
          emptyDir: {}
        {{- with .Values.backup.sharedClaim }}
        - name: backup
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- range $folder, $secret := include "strongroom.secrets" . | fromYaml }}
        - name: {{ $folder }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 288}
        {{- end }}
        {{- if and $initializes .Values.unseal.kms.key }}
        - name: unseal
          secret: {secretName: {{ quote .Values.unseal.secretName }}, defaultMode: 288, optional: true}
        {{- end }}
        {{- range list (and $initializes "installation") (and (include "strongroom.apiServer" .) "oidc-discovery") | compact }}
        - name: {{ . }}
          projected:
            defaultMode: 288
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
        {{- end }}
        {{- range $index, $secret := .Values.extraSecrets }}
        - name: extra-{{ $index }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 288}
        {{- end }}
        {{- if .Values.s3.enabled }}
        - name: sockets
          emptyDir: {}
        {{- with .Values.s3.tlsSecretName }}
        - name: s3-tls
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- if .Values.s3.store.url }}
        - name: store
          secret: {secretName: {{ quote .Values.s3.store.secretName }}, defaultMode: 288}
        {{- else }}
        - name: objects
          persistentVolumeClaim: {claimName: {{ $name }}-objects}
        {{- end }}
        {{- end }}
        {{- if (.Values.kmip).enabled }}
        - name: kmip-socket
          emptyDir: {}
        {{- with .Values.kmip.tlsSecretName }}
        - name: kmip-tls
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  # These are immutable, so they have no label that changes with the version, and no condition.
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- pick .Values.storage "annotations" | list 8 | include "strongroom.fields" }}
      spec:
        {{- include "strongroom.claim" .Values.storage | nindent 8 }}
    - metadata:
        name: backups
        {{- pick .Values.backup.storage "annotations" | list 8 | include "strongroom.fields" }}
      spec:
        {{- include "strongroom.claim" .Values.backup.storage | nindent 8 }}

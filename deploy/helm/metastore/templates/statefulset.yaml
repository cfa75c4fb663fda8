{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled -}}
{{- range $shard := until (include "metastore.shards" $ | int) }}
{{- with set (omit $) "shard" $shard }}
{{- if $shard }}
---
{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "metastore.shardName" . }}
  {{- include "metastore.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "metastore.name" . }}-peers
  # No pod is ready without a quorum, so they cannot start one by one.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  updateStrategy:
    {{- if eq (include "metastore.strategy" .) "RollingUpdate" }}
    type: RollingUpdate
    # Kubernetes honours this only with its MaxUnavailableStatefulSet feature. Without it, an update
    # deletes a pod although another is down, and the preStop hook keeps that pod running.
    rollingUpdate: {maxUnavailable: 1}
    {{- else }}
    # The Job in rollout.yaml deletes the outdated pods.
    type: OnDelete
    {{- end }}
  selector:
    matchLabels:
      {{- include "metastore.pods" . | nindent 6 }}
  template:
    metadata:
      {{- $labels := include "metastore.pods" . | fromYaml }}
      labels: {{ merge (deepCopy $labels) (.Values.podLabels | default dict) (include "metastore.commonLabels" . | fromYaml) | toJson }}
      annotations: {{ merge (include "metastore.checksums" . | fromYaml) .Values.podAnnotations | toJson }}
    spec:
      {{- with include "metastore.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add .Values.stopWaitSeconds 60 }}
      securityContext: {{ toJson .Values.podSecurityContext }}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      priorityClassName: {{ quote .Values.priorityClassName }}
      {{- $pods := dict "matchLabels" $labels }}
      {{- $term := dict "labelSelector" $pods "topologyKey" .Values.antiAffinity.topologyKey }}
      {{- $apart := dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term) }}
      {{- if not .Values.antiAffinity.required }}
      {{- $apart = dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) }}
      {{- end }}
      {{- range $kind, $terms := (.Values.affinity).podAntiAffinity }}
      {{- $_ := set $apart $kind (concat (get $apart $kind | default list) $terms) }}
      {{- end }}
      affinity: {{ set (deepCopy (.Values.affinity | default dict)) "podAntiAffinity" $apart | toJson }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {{ toJson $pods }}
      {{- if or (.Values.s3).restorePath .Values.extraInitContainers }}
      initContainers:
        {{- range .Values.extraInitContainers }}
        - {{ toJson . }}
        {{- end }}
        {{- if (.Values.s3).restorePath }}
        {{- include "metastore.downloader" . | nindent 8 }}
        {{- end }}
      {{- end }}
      containers:
        - name: metastore
          image: {{ include "metastore.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            {{- include "metastore.env" . | trim | nindent 12 }}
          ports:
            # The Service's target `redis` is the balancer port, on which every pod claims to lead.
            - {name: redis, containerPort: 6380}
            - {name: node, containerPort: 6379}
            - {name: peer, containerPort: 12379}
            - {name: http, containerPort: 12380}
            {{- if (.Values.sentinel).enabled }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - {{ .Files.Get "files/pre-stop.sh" | quote }}
                  - pre-stop.sh
                  - {{ lower $scheme }}://127.0.0.1:12380/-/may-stop
                  - "3"
                  - /run/metastore/stop
                  - /proc/1/fd/1
          startupProbe:
            httpGet: {path: /-/live, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: {{ div .Values.startupSeconds 2 }}
            terminationGracePeriodSeconds: 60
          livenessProbe:
            httpGet: {path: /-/live, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 60
          readinessProbe:
            httpGet: {path: /-/ready, port: http, scheme: {{ $scheme }}}
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 3
          resources: {{ toJson .Values.resources }}
          securityContext: {{ include "metastore.containerSecurity" . }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: run, mountPath: /run/metastore}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.backup.enabled }}
            - {name: backup, mountPath: /backup}
            {{- end }}
            - {name: auth, mountPath: /etc/metastore/auth, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/metastore/tls, readOnly: true}
            {{- end }}
            {{- if .Values.auth.usersSecret }}
            - {name: users, mountPath: /etc/metastore/users, readOnly: true}
            {{- end }}
            {{- if (.Values.s3).restorePath }}
            - {name: restore, mountPath: /restore, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- if (.Values.s3).backupPath }}
        {{- include "metastore.uploader" . | nindent 8 }}
        {{- end }}
        {{- range .Values.extraContainers }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        # For the file that ends the hook's wait. It needs no disk space and ends with the pod.
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: auth
          secret:
            secretName: {{ include "metastore.secret" . | quote }}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret:
            secretName: {{ required "tls.enabled needs tls.existingSecret" .Values.tls.existingSecret | quote }}
        {{- end }}
        {{- if and .Values.backup.enabled .Values.backup.existingClaim }}
        - name: backup
          persistentVolumeClaim:
            claimName: {{ quote .Values.backup.existingClaim }}
        {{- end }}
        {{- with .Values.auth.usersSecret }}
        - name: users
          secret:
            secretName: {{ quote . }}
        {{- end }}
        {{- if (.Values.s3).restorePath }}
        - {{ merge (dict "name" "restore") (.Values.s3.restoreVolume | default (dict "emptyDir" dict)) | toJson }}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .Values.persistence.size }}
    {{- if and .Values.backup.enabled (not .Values.backup.existingClaim) }}
    - metadata:
        name: backup
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.backup.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .Values.backup.size }}
    {{- end }}
{{- end }}
{{- end }}

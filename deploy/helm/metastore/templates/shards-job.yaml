{{- include "metastore.checkShards" . -}}
{{- if gt (include "metastore.shards" $ | int) 1 -}}
{{- $groups := list -}}
{{- range $shard := untilStep 1 (include "metastore.shards" $ | int) 1 -}}
{{- $groups = append $groups (include "metastore.firstPod" (set (omit $) "shard" $shard)) -}}
{{- end -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "metastore.name" . }}-shards
  {{- include "metastore.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 3
  template:
    metadata:
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{ toJson .Values.podSecurityContext }}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      containers:
        - name: add-shards
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - sh
            - -c
            - {{ .Files.Get "files/add-shards.sh" | quote }}
            - add-shards.sh
            - {{ quote .Values.rebalance }}
            - {{ join " " $groups | quote }}
            - --url={{ ternary "rediss" "redis" .Values.tls.enabled }}://{{ include "metastore.firstPod" . }}
            - --password-file=/etc/metastore/auth/password
            {{- if .Values.tls.enabled }}
            - --cacert=/etc/metastore/tls/ca.crt
            - --cert=/etc/metastore/tls/tls.crt
            - --key=/etc/metastore/tls/tls.key
            {{- end }}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: auth, mountPath: /etc/metastore/auth, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/metastore/tls, readOnly: true}
            {{- end }}
      volumes:
        - name: auth
          secret:
            secretName: {{ include "metastore.secret" . | quote }}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret:
            secretName: {{ quote .Values.tls.existingSecret }}
        {{- end }}
{{- end }}

{{/* The containers that run rclone. */}}
{{- define "metastore.rclone" -}}
{{- $s3 := .Values.s3 -}}
image: {{ $s3.image | default "rclone/rclone:1.73.3" | quote }}
env:
  - {name: RCLONE_CONFIG, value: /dev/null}
  - {name: RCLONE_CONFIG_STORE_TYPE, value: s3}
  - {name: RCLONE_CONFIG_STORE_PROVIDER, value: {{ $s3.provider | default (ternary "AWS" "Other" (empty $s3.endpoint)) | quote }}}
  - {name: RCLONE_CONFIG_STORE_ENDPOINT, value: {{ $s3.endpoint | default "" | quote }}}
  - {name: RCLONE_CONFIG_STORE_REGION, value: {{ $s3.region | default "" | quote }}}
  # The credentials then need no permission to create buckets.
  - {name: RCLONE_CONFIG_STORE_NO_CHECK_BUCKET, value: "true"}
  {{- with $s3.existingSecret }}
  {{- range $key := list "ACCESS_KEY_ID" "SECRET_ACCESS_KEY" }}
  - name: RCLONE_CONFIG_STORE_{{ $key }}
    valueFrom:
      secretKeyRef: {name: {{ quote $s3.existingSecret }}, key: AWS_{{ $key }}}
  {{- end }}
  {{- else }}
  - {name: RCLONE_CONFIG_STORE_ENV_AUTH, value: "true"}
  {{- end }}
  {{- with $s3.encryptionSecret }}
  - name: ENCRYPTION_PASSWORD
    valueFrom:
      secretKeyRef: {name: {{ quote . }}, key: password}
  {{- end }}
  {{- range $s3.extraEnv }}
  - {{ toJson . }}
  {{- end }}
resources: {{ $s3.resources | default (fromYaml "{requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 512Mi}}") | toJson }}
securityContext: {{ include "metastore.containerSecurity" . }}
terminationMessagePolicy: FallbackToLogsOnError
command: [sh, -c, {{ .Files.Get "files/s3.sh" | quote }}, s3.sh]
{{- end -}}

{{- define "metastore.uploader" -}}
{{- if not .Values.backup.enabled }}{{ fail "s3.backupPath needs backup.enabled" }}{{ end -}}
- name: upload
  {{- include "metastore.rclone" . | nindent 2 }}
  args:
    - upload
    - {{ include "metastore.backupDir" . }}
    - {{ quote .Values.s3.backupPath }}
    - {{ quote .shard }}
    - {{ .Values.s3.uploadSeconds | default 60 | int | quote }}
    - {{ .Files.Get "files/upload.sh" | quote }}
  volumeMounts:
    - {name: backup, mountPath: /backup}
    - {name: tmp, mountPath: /tmp}
{{- end -}}

{{- define "metastore.downloader" -}}
- name: download
  {{- include "metastore.rclone" . | nindent 2 }}
  args: [download, /restore, {{ quote .Values.s3.restorePath }}, {{ quote .shard }}]
  volumeMounts:
    - {name: restore, mountPath: /restore}
    - {name: tmp, mountPath: /tmp}
{{- end -}}

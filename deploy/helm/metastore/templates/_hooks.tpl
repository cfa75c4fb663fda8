{{/* The parts that the pods of hooks share. No Service may select them, so they lack the release's labels. */}}
{{- define "metastore.hookPodMetadata" -}}
labels: {{ set (include "metastore.commonLabels" . | fromYaml) (printf "%s-client" (include "metastore.name" .)) "true" | toJson }}
annotations: {{ toJson .Values.podAnnotations }}
{{- end -}}

{{/* A pod that runs files/`.script`.sh with `.arguments`. The caller may append to its container. */}}
{{- define "metastore.hookPod" -}}
restartPolicy: Never
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- with (.Values.affinity).nodeAffinity }}
affinity: {nodeAffinity: {{ toJson . }}}
{{- end }}
containers:
  - name: {{ .script }}
    image: {{ include "metastore.image" . | quote }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    command:
      - sh
      - -c
      - {{ .Files.Get (printf "files/%s.sh" .script) | quote }}
      - {{ .script }}.sh
      {{- range .arguments }}
      - {{ quote . }}
      {{- end }}
    terminationMessagePolicy: FallbackToLogsOnError
    resources:
      requests: {cpu: 100m, memory: 128Mi}
      limits: {memory: 512Mi}
    securityContext: {{ include "metastore.containerSecurity" . }}
{{- end -}}

{{/*
The same for a script that connects to the nodes. Its last arguments are the connection options.
With `.early`, it starts although the Secrets do not exist yet.
*/}}
{{- define "metastore.clientPod" -}}
{{- $arguments := append .arguments "--password-file=/etc/metastore/auth/password" -}}
{{- if .Values.tls.enabled -}}
{{- $arguments = concat $arguments (list "--cacert=/etc/metastore/tls/ca.crt" "--cert=/etc/metastore/tls/tls.crt" "--key=/etc/metastore/tls/tls.key") -}}
{{- end -}}
automountServiceAccountToken: false
{{ include "metastore.hookPod" (set (omit .) "arguments" $arguments) }}
    volumeMounts:
      - {name: auth, mountPath: /etc/metastore/auth, readOnly: true}
      {{- if .Values.tls.enabled }}
      - {name: tls, mountPath: /etc/metastore/tls, readOnly: true}
      {{- end }}
volumes:
  - name: auth
    secret:
      secretName: {{ include "metastore.secret" . | quote }}
      optional: {{ not (empty .early) }}
  {{- if .Values.tls.enabled }}
  - name: tls
    secret:
      secretName: {{ quote .Values.tls.existingSecret }}
      optional: {{ not (empty .early) }}
  {{- end }}
{{- end -}}

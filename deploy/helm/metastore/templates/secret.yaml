{{- if not .Values.auth.existingSecret -}}
{{- $data := include "metastore.secretData" . | fromJson -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "metastore.secret" . }}
  {{- include "metastore.metadata" . | nindent 2 }}
  annotations:
    # Like the volumes, it outlives the release.
    helm.sh/resource-policy: keep
type: Opaque
data:
  {{- range list "password" "cluster-secret" }}
  {{ . }}: {{ get $data . | quote }}
  {{- end }}
{{- end }}

{{- if not .Values.auth.existingSecret -}}
{{- $installed := lookup "v1" "Secret" .Release.Namespace (include "metastore.secret" .) -}}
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
  {{ . }}: {{ dig "data" . (randAlphaNum 40 | b64enc) $installed | quote }}
  {{- end }}
{{- end }}

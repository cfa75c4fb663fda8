{{- /* A smaller cluster survives no eviction, and a budget would only block draining. */ -}}
{{- if ge (int .Values.replicas) 3 -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "metastore.name" . }}
  {{- include "metastore.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "metastore.selector" . | nindent 6 }}
{{- end }}

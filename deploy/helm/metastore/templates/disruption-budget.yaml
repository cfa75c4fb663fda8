{{- /* A smaller cluster survives no eviction, and a budget would only block draining. */ -}}
{{- if ge (int .Values.replicas) 3 -}}
{{- range $shard := until (include "metastore.shards" $ | int) }}
{{- with set (omit $) "shard" $shard }}
{{- if $shard }}
---
{{ end -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "metastore.shardName" . }}
  {{- include "metastore.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "metastore.pods" . | nindent 6 }}
{{- end }}
{{- end }}
{{- end }}

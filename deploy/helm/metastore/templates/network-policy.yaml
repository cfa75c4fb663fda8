{{- if (.Values.networkPolicy).enabled -}}
{{- $names := list -}}
{{- range $shard := until (include "metastore.shards" $ | int) -}}
{{- $names = append $names (get (include "metastore.pods" (set (omit $) "shard" $shard) | fromYaml) "app.kubernetes.io/name") -}}
{{- end -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "metastore.name" . }}
  {{- include "metastore.metadata" . | nindent 2 }}
spec:
  podSelector: &nodes
    matchLabels:
      app.kubernetes.io/instance: {{ quote .Release.Name }}
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: {{ toJson $names }}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: *nodes
    - from:
        - podSelector:
            matchLabels: { {{- include "metastore.name" . }}-client: "true"}
        {{- range .Values.networkPolicy.clients }}
        - {{ toJson . }}
        {{- end }}
      ports:
        - port: 6379
        - port: 6380
        - port: 12380
        {{- if (.Values.sentinel).enabled }}
        - port: 26379
        {{- end }}
    {{- with .Values.networkPolicy.httpClients }}
    - from: {{ toJson . }}
      ports:
        - port: 12380
    {{- end }}
{{- end }}

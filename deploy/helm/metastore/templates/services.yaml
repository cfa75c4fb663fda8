{{- /* One for each shard: until a group is added, it would accept any key by itself. */ -}}
{{- range $shard := until (include "metastore.shards" $ | int) }}
{{- with set (omit $) "shard" $shard }}
{{- if $shard }}
---
{{ end -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "metastore.shardName" . }}
  {{- include "metastore.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "metastore.pods" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    {{- if (.Values.sentinel).enabled }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
{{- if .Values.service.separateHttp }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "metastore.httpService" . }}
  {{- include "metastore.metadata" . | nindent 2 }}
spec:
  type: ClusterIP
  selector:
    {{- include "metastore.pods" . | nindent 4 }}
  ports:
{{- end }}
    - {name: http, port: 12380, targetPort: http}
{{- end }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "metastore.name" . }}-peers
  {{- include "metastore.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # Pods need each other's names to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- if gt (include "metastore.shards" $ | int) 1 }}
    # All shards share this domain, so that one certificate names them all.
    app.kubernetes.io/instance: {{ .Release.Name | quote }}
    {{- else }}
    {{- include "metastore.selector" . | nindent 4 }}
    {{- end }}
  ports:
    - {name: redis, port: 6379, targetPort: 6379}
    - {name: peer, port: 12379, targetPort: peer}
    {{- if (.Values.sentinel).enabled }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}

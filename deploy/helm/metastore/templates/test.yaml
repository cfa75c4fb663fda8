{{- $scheme := ternary "https" "http" .Values.tls.enabled -}}
{{- $urls := list -}}
{{- range $shard := until (include "metastore.shards" $ | int) -}}
{{- $set := include "metastore.shardName" (set (omit $) "shard" $shard) -}}
{{- range until (int $.Values.replicas) -}}
{{- $urls = append $urls (printf "%s://%s-%d.%s:12380" $scheme $set . (include "metastore.peerDomain" $)) -}}
{{- end -}}
{{- end -}}
{{- $metadata := include "metastore.hookPodMetadata" . | fromYaml -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "metastore.name" . }}-test
  namespace: {{ quote .Release.Namespace }}
  labels: {{ toJson $metadata.labels }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    {{- with $metadata.annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- include "metastore.clientPod" (merge (dict "script" "test" "arguments" (list (join " " $urls))) (omit .)) | nindent 2 }}

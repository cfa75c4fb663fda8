{{- if ne (include "metastore.strategy" .) "RollingUpdate" -}}
{{- $sets := list -}}
{{- range $shard := until (include "metastore.shards" $ | int) -}}
{{- $sets = append $sets (include "metastore.shardName" (set (omit $) "shard" $shard)) -}}
{{- end -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "metastore.name" . }}-members
  {{- include "metastore.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback,post-upgrade,post-rollback
    # The second run follows the rollout, so that the pods have the new credentials.
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "metastore.hookPodMetadata" . | nindent 6 }}
    spec:
      {{- $arguments := list (include "metastore.waitSeconds" .) (int .Values.replicas) (include "metastore.peerDomain" .) (join " " $sets) }}
      {{- include "metastore.clientPod" (merge (dict "script" "members" "arguments" $arguments "early" true) (omit .)) | nindent 6 }}
{{- end }}

{{- include "metastore.checkShards" . -}}
{{- if gt (include "metastore.shards" $ | int) 1 -}}
{{- $groups := list -}}
{{- range $shard := untilStep 1 (include "metastore.shards" $ | int) 1 -}}
{{- $groups = append $groups (include "metastore.firstPod" (set (omit $) "shard" $shard)) -}}
{{- end -}}
{{- $scheme := ternary "rediss" "redis" .Values.tls.enabled -}}
{{- $restored := list -}}
{{- if (.Values.s3).restorePath -}}
{{- range prepend $groups (include "metastore.firstPod" .) -}}
{{- $restored = append $restored (printf "%s://%s" $scheme .) -}}
{{- end -}}
{{- end -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "metastore.name" . }}-shards
  {{- include "metastore.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    # After the rollout, so that all pods have the new options.
    helm.sh/hook-weight: "2"
    helm.sh/hook-delete-policy: before-hook-creation
    # Argo CD starts PostSync and later waves only once all pods are ready, and restored shards
    # become ready only through this Job. Without a wave, it would use Helm's weight as one.
    argocd.argoproj.io/hook: {{ ternary "PostSync" "Sync" (empty $restored) }}
    argocd.argoproj.io/sync-wave: "0"
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
spec:
  backoffLimit: 3
  template:
    metadata:
      {{- include "metastore.hookPodMetadata" . | nindent 6 }}
    spec:
      {{- $arguments := list (toString .Values.rebalance) (join " " $restored) (join " " $groups) }}
      {{- $arguments = append $arguments (printf "--url=%s://%s" $scheme (include "metastore.firstPod" .)) }}
      {{- include "metastore.clientPod" (merge (dict "script" "add-shards" "arguments" $arguments) (omit .)) | nindent 6 }}
{{- end }}

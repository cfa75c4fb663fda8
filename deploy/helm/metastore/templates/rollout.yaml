{{- if ne (include "metastore.strategy" .) "RollingUpdate" -}}
{{- $name := printf "%s-rollout" (include "metastore.name" .) -}}
{{- $sets := list -}}
{{- $pods := list -}}
{{- range $shard := until (include "metastore.shards" $ | int) -}}
{{- $set := include "metastore.shardName" (set (omit $) "shard" $shard) -}}
{{- $sets = append $sets $set -}}
{{- range until (int $.Values.replicas) }}{{ $pods = append $pods (printf "%s-%d" $set .) }}{{ end -}}
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "metastore.metadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "metastore.metadata" . | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: {{ toJson $sets }}}
  - {apiGroups: [""], resources: [pods], verbs: [get, delete], resourceNames: {{ toJson $pods }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "metastore.metadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  {{- include "metastore.metadata" . | nindent 2 }}
  annotations:
    {{- /* `helm install --wait` does not wait for the pods of an OnDelete set, so the Job does. */}}
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
    # Argo CD would run a post-upgrade hook only once all pods are ready.
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "metastore.hookPodMetadata" . | nindent 6 }}
    spec:
      serviceAccountName: {{ $name }}
      {{- $arguments := list (include "metastore.strategy" .) (include "metastore.waitSeconds" .) (int .Values.replicas) }}
      {{- include "metastore.hookPod" (merge (dict "script" "rollout" "arguments" (concat $arguments $sets)) (omit .)) | nindent 6 }}
          {{- if (.Values.s3).restorePath }}
          env: [{name: RESTORING, value: "yes"}]
          {{- end }}
{{- end }}

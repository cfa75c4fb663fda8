{{/*
`helm upgrade --reuse-values` keeps the defaults of the installed chart, so a value that 0.4.0 lacks
may be unset. The templates read such values as `(.Values.a).b`, and repeat their defaults.
*/}}

{{/* Short enough for the suffixes that Kubernetes adds to a StatefulSet's name. */}}
{{- define "metastore.name" -}}
{{- $chart := .Values.nameOverride | default "metastore" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name $chart) (contains $chart .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "metastore.selector" -}}
app.kubernetes.io/name: metastore
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "metastore.shards" -}}
{{- .Values.shards | default 1 -}}
{{- end -}}

{{/*
The templates that describe one shard read its number from `.shard`, which is 0 if it is missing.
Shard 0 keeps the name and the selector of an unsharded release, because neither can be changed.
*/}}
{{- define "metastore.shardName" -}}
{{- $name := include "metastore.name" . -}}
{{- if .shard }}{{ $name | trunc 47 | trimSuffix "-" }}-s{{ .shard }}{{ else }}{{ $name }}{{ end -}}
{{- end -}}

{{/* The selector of shard 0 must not match the pods of the others. */}}
{{- define "metastore.pods" -}}
app.kubernetes.io/name: metastore{{ with .shard }}-s{{ . }}{{ end }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "metastore.peerDomain" -}}
{{ include "metastore.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "metastore.firstPod" -}}
{{ include "metastore.shardName" . }}-0.{{ include "metastore.peerDomain" . }}:6379
{{- end -}}

{{/* Refuses an upgrade that would stop a shard, or redirect clients that cannot follow. */}}
{{- define "metastore.checkShards" -}}
{{- $next := include "metastore.shardName" (set (omit .) "shard" (include "metastore.shards" $ | int)) -}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace $next -}}
{{- fail (printf "shards cannot be lowered while the StatefulSet %s exists; move its slots away with metaStore shard remove, and delete it first" $next) -}}
{{- end -}}
{{- $first := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "metastore.name" .) -}}
{{- if and $first (gt (include "metastore.shards" $ | int) 1) -}}
{{- $enabled := dict "name" "METASTORE_CLUSTER_ENABLED" "value" "yes" -}}
{{- if not (has $enabled (first $first.spec.template.spec.containers).env) -}}
{{- fail "shards cannot be raised yet; first upgrade with config.cluster-enabled=true, and switch the applications to cluster clients" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "metastore.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "metastore.selector" . | nindent 2 }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  {{- with include "metastore.commonLabels" . | fromYaml }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{- define "metastore.commonLabels" -}}
{{- $own := list "name" "instance" "version" "managed-by" -}}
{{- range $label, $_ := .Values.commonLabels -}}
{{- if and (hasPrefix "app.kubernetes.io/" $label) (has (base $label) $own) -}}
{{- fail (printf "commonLabels: the chart sets %s itself; remove it" $label) -}}
{{- end -}}
{{- end -}}
{{- toYaml (.Values.commonLabels | default dict) -}}
{{- end -}}

{{- define "metastore.image" -}}
{{- .Values.image.repository }}
{{- with .Values.image.digest }}@{{ . }}{{ else }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ end -}}
{{- end -}}

{{- define "metastore.containerSecurity" -}}
{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end -}}

{{- define "metastore.serviceAccount" -}}
{{- (.Values.serviceAccount).name | default (ternary (include "metastore.name" .) "" (not (empty (.Values.serviceAccount).create))) -}}
{{- end -}}

{{- define "metastore.strategy" -}}
{{- (.Values.rollout).strategy | default "OneByOne" -}}
{{- end -}}

{{- define "metastore.waitSeconds" -}}
{{- (.Values.rollout).waitSeconds | default 240 | int -}}
{{- end -}}

{{/* The Service through which Prometheus finds a shard's pods, and after which it names the job. */}}
{{- define "metastore.httpService" -}}
{{- include "metastore.shardName" . }}{{ if .Values.service.separateHttp }}-http{{ end -}}
{{- end -}}

{{- define "metastore.secret" -}}
{{- .Values.auth.existingSecret | default (include "metastore.name" .) -}}
{{- end -}}

{{/* The data of the Secret with the password. It is generated once for all templates. */}}
{{- define "metastore.secretData" -}}
{{- if not (hasKey .Values.auth "data") -}}
{{- $data := (lookup "v1" "Secret" .Release.Namespace (include "metastore.secret" .)).data | default dict -}}
{{- if not .Values.auth.existingSecret -}}
{{- $data = merge $data (dict "password" (randAlphaNum 40 | b64enc) "cluster-secret" (randAlphaNum 40 | b64enc)) -}}
{{- end -}}
{{- $_ := set .Values.auth "data" $data -}}
{{- end -}}
{{- toJson .Values.auth.data -}}
{{- end -}}

{{/* A release of 0.8.0 may have stored this value, and `--reuse-values` keeps it. */}}
{{- define "metastore.checkDefaults" -}}
{{- if and .Values.defaults (ne (toString .Values.defaults) "0.8") -}}
{{- fail (printf "defaults %v no longer exists; read CHANGELOG.md, and then upgrade with --set defaults=" .Values.defaults) -}}
{{- end -}}
{{- end -}}

{{/*
Nodes read their Secrets at start, so a change must make the pods outdated. rollout.sh compares the
digests of the cluster secrets to learn whether old and new pods accept each other.
*/}}
{{- define "metastore.checksums" -}}
{{- with include "metastore.secretData" . | fromJson -}}
{{- $users := dict -}}
{{- with $.Values.auth.usersSecret }}{{ $users = (lookup "v1" "Secret" $.Release.Namespace .).data }}{{ end -}}
{{- $digests := list -}}
{{- range regexSplit "\\s+" (get . "cluster-secret" | b64dec | trim) -1 -}}
{{- $digests = append $digests (print $.Release.Namespace "/" $.Release.Name "/" . | sha256sum | trunc 12) -}}
{{- end -}}
checksum/secrets: {{ list . $users | toJson | sha256sum | quote }}
checksum/cluster-secrets: {{ join "," $digests | quote }}
{{- end -}}
{{- end -}}

{{- define "metastore.cluster" -}}
{{- $name := include "metastore.shardName" . -}}
{{- range $i := until (int .Values.replicas) -}}
{{- if $i }},{{ end -}}
http://{{ $name }}-{{ $i }}.{{ include "metastore.peerDomain" $ }}:12379
{{- end -}}
{{- end -}}

{{- define "metastore.backupDir" -}}
/backup/metastore{{ with .shard }}-s{{ . }}{{ end }}
{{- end -}}

{{/* The options that the chart sets. They are the same for every pod of a shard, which finds its id by name. */}}
{{- define "metastore.options" -}}
cluster: {{ include "metastore.cluster" . | quote }}
peer-listen: "{{ ternary "[::]" "0.0.0.0" .Values.ipv6 }}:12379"
data-dir: /data/node
port: 12380
replace-empty-member: {{ .Values.replaceEmptyMember }}
balancer-port: 6380
requirepass-file: /etc/metastore/auth/password
cluster-secret-file: /etc/metastore/auth/cluster-secret
redis-port: {{ ternary 0 6379 .Values.tls.enabled }}
tls-port: {{ ternary 6379 0 .Values.tls.enabled }}
tls-http: {{ .Values.tls.enabled }}
tls-cluster: {{ .Values.tls.enabled }}
{{- if .Values.tls.enabled }}
tls-auth-clients: {{ .Values.tls.authClients }}
tls-cert-file: /etc/metastore/tls/tls.crt
tls-key-file: /etc/metastore/tls/tls.key
tls-ca-cert-file: /etc/metastore/tls/ca.crt
{{- end }}
{{- if .Values.backup.enabled }}
backup-dir: {{ include "metastore.backupDir" . }}
log-archive: {{ .Values.backup.logArchive }}
{{- end }}
{{- if .Values.auth.usersSecret }}
aclfile: /etc/metastore/users/users.acl
{{- end }}
{{- if (.Values.sentinel).enabled }}
sentinel-port: 26379
{{- end }}
{{- if (.Values.s3).restorePath }}
restore-from: /restore
{{- end }}
{{- end -}}

{{- define "metastore.env" -}}
{{- include "metastore.checkDefaults" . -}}
{{- $options := include "metastore.options" . | fromYaml -}}
{{- $reserved := concat (keys $options) (list "id" "peer-url" "join" "requirepass" "cluster-secret") -}}
{{- range $name, $value := .Values.config -}}
{{- if has $name $reserved -}}
{{- fail (printf "config.%s is managed by the chart; remove it and see values.yaml" $name) -}}
{{- end -}}
{{- $_ := set $options $name $value -}}
{{- end -}}
{{- if gt (include "metastore.shards" $ | int) 1 -}}
{{- $_ := set $options "cluster-enabled" true -}}
{{- /* The other shards copy this option from the first when they are added. */ -}}
{{- $_ := unset $options "cluster-strict" -}}
{{- if not .shard }}{{ $_ := set $options "cluster-strict" true }}{{ end -}}
{{- if .shard }}{{ $_ := set $options "cluster-slots" "assigned" }}{{ end -}}
{{- end -}}
{{- range $name, $value := $options }}
- name: METASTORE_{{ $name | upper | replace "-" "_" }}
  {{- if kindIs "bool" $value }}
  value: {{ ternary "yes" "no" $value | quote }}
  {{- else if kindIs "string" $value }}
  value: {{ $value | quote }}
  {{- else }}
  value: {{ int64 $value | quote }}
  {{- end }}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}

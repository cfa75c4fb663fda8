{{/* Short enough for the suffixes that Kubernetes adds to a StatefulSet's name. */}}
{{- define "metastore.name" -}}
{{- $name := ternary .Release.Name (printf "%s-metastore" .Release.Name) (contains "metastore" .Release.Name) -}}
{{- $name | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "metastore.selector" -}}
app.kubernetes.io/name: metastore
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "metastore.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "metastore.selector" . | nindent 2 }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "metastore.secret" -}}
{{- .Values.auth.existingSecret | default (include "metastore.name" .) -}}
{{- end -}}

{{- define "metastore.cluster" -}}
{{- $name := include "metastore.name" . -}}
{{- range $i := until (int .Values.replicas) -}}
{{- if $i }},{{ end -}}
http://{{ $name }}-{{ $i }}.{{ $name }}-peers.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}:12379
{{- end -}}
{{- end -}}

{{/* The options that the chart sets. They are the same for every pod, which finds its id by name. */}}
{{- define "metastore.options" -}}
cluster: {{ include "metastore.cluster" . | quote }}
peer-listen: "{{ ternary "[::]" "0.0.0.0" .Values.ipv6 }}:12379"
data-dir: /data/node
port: 12380
replace-empty-member: {{ .Values.replaceEmptyMember }}
require-all-founders: {{ not .Values.replaceEmptyMember }}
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
backup-dir: /backup/metastore
log-archive: {{ .Values.backup.logArchive }}
{{- end }}
{{- end -}}

{{- define "metastore.env" -}}
{{- $options := include "metastore.options" . | fromYaml -}}
{{- $reserved := concat (keys $options) (list "id" "peer-url" "join" "requirepass" "cluster-secret") -}}
{{- /* The Service gives all pods one address. `config` may override this. */ -}}
{{- $_ := set $options "announce-role" "master" -}}
{{- range $name, $value := .Values.config -}}
{{- if has $name $reserved -}}
{{- fail (printf "config.%s is managed by the chart; remove it and see values.yaml" $name) -}}
{{- end -}}
{{- $_ := set $options $name $value -}}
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

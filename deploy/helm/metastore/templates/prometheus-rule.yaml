{{- if (.Values.prometheusRule).enabled -}}
{{- $jobs := list -}}
{{- $absent := list -}}
{{- range $shard := until (include "metastore.shards" $ | int) -}}
{{- $job := include "metastore.httpService" (set (omit $) "shard" $shard) -}}
{{- $jobs = append $jobs $job -}}
{{- $absent = append $absent (printf "absent(up{namespace=%q,job=%q})" $.Release.Namespace $job) -}}
{{- end -}}
{{- /* Each release has its own rules, so they must select only its series. */ -}}
{{- $scope := printf "namespace=%q,job=~%q" .Release.Namespace (join "|" $jobs) -}}
{{- $rules := (first (.Files.Get "files/alerts.yml" | fromYaml).groups).rules -}}
{{- range $rules -}}
{{- $expr := regexReplaceAll `(metastore_\w+)(\{([^}]*)\})?` .expr (printf "${1}{%s,${3}}" $scope) -}}
{{- $_ := set . "expr" ($expr | replace ",}" "}" | replace `job=~".*metastore.*"` $scope) -}}
{{- /* The chart knows which jobs must exist, so this alert lasts as long as the outage. */ -}}
{{- if eq .alert "MetaStoreClusterGone" }}{{ $_ := set . "expr" (join " or " $absent) }}{{ end -}}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "metastore.name" . }}
  {{- $metadata := include "metastore.metadata" . | fromYaml }}
  namespace: {{ quote $metadata.namespace }}
  labels: {{ merge $metadata.labels (.Values.prometheusRule.labels | default dict) | toJson }}
spec:
  groups:
    - name: metastore
      rules:
        {{- toYaml $rules | nindent 8 }}
{{- end }}

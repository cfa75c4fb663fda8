{{- if .Values.serviceMonitor.enabled -}}
{{- $name := include "metastore.name" . -}}
{{- $login := .Values.serviceMonitor.existingSecret -}}
{{- if not $login }}
# A ServiceMonitor can read a user's name only from a Secret.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-scraper
  {{- include "metastore.metadata" . | nindent 2 }}
type: Opaque
data:
  username: {{ b64enc "default" }}
---
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  {{- $metadata := include "metastore.metadata" . | fromYaml }}
  namespace: {{ quote $metadata.namespace }}
  labels: {{ merge $metadata.labels .Values.serviceMonitor.labels | toJson }}
spec:
  selector:
    matchLabels:
      {{- include "metastore.selector" . | nindent 6 }}
  endpoints:
    # Only one Service of each shard has this port, so each pod is scraped once.
    - port: http
      path: /-/metrics
      interval: {{ quote .Values.serviceMonitor.interval }}
      scheme: {{ ternary "https" "http" .Values.tls.enabled }}
      basicAuth:
        username: {name: {{ $login | default (printf "%s-scraper" $name) | quote }}, key: username}
        password: {name: {{ $login | default (include "metastore.secret" .) | quote }}, key: password}
      {{- if .Values.tls.enabled }}
      {{- $certificate := quote .Values.tls.existingSecret }}
      tlsConfig:
        serverName: {{ $name }}-0.{{ $name }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
        ca:
          secret: {name: {{ $certificate }}, key: ca.crt}
        {{- if .Values.tls.authClients }}
        cert:
          secret: {name: {{ $certificate }}, key: tls.crt}
        keySecret: {name: {{ $certificate }}, key: tls.key}
        {{- end }}
      {{- end }}
{{- end }}

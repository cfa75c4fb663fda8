apiVersion: v1
kind: Service
metadata:
  name: {{ include "metastore.name" . }}
  {{- include "metastore.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "metastore.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: http, port: 12380, targetPort: http}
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
    {{- include "metastore.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: peer, port: 12379, targetPort: peer}

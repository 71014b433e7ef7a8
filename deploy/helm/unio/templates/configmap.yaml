apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "unio.name" . }}
  labels: {{ include "unio.labels" . }}
data:
  mosquitto.conf: |
    {{- include "unio.config" . | nindent 4 }}

apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "unio.name" . | quote }}
  labels: {{ include "unio.labels" . }}
data:
  mosquitto.conf: |
    {{- include "unio.config" . | nindent 4 }}

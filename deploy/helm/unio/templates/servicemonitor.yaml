{{- if .Values.serviceMonitor.secret }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "unio.name" . | quote }}
  labels: {{ include "unio.strings" .Values.serviceMonitor.labels }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{ include "unio.labels" . }}
  endpoints:
    - port: admin
      authorization:
        credentials: {name: {{ quote .Values.serviceMonitor.secret }}, key: key}
{{- end }}

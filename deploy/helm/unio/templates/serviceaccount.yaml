{{- if (.Values.serviceAccount).create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "unio.serviceAccount" . | quote }}
  labels: {{ include "unio.labels" . }}
  annotations: {{ include "unio.strings" .Values.serviceAccount.annotations }}
{{- end }}

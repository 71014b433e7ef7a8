{{- if ne (empty .Values.tls.issuerRef) (empty .Values.tls.dnsNames) }}
{{- fail "tls.issuerRef and tls.dnsNames need each other" }}
{{- end }}
{{- if .Values.tls.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "unio.name" . | quote }}
  labels: {{ include "unio.labels" . }}
spec:
  secretName: {{ include "unio.tlsSecret" . | quote }}
  issuerRef: {{ toJson .Values.tls.issuerRef }}
  dnsNames: {{ toJson .Values.tls.dnsNames }}
{{- end }}

{{/* A StatefulSet's name has at most 52 characters, and a Service's has no dots. */}}
{{- define "unio.name" -}}
{{ .Release.Name | replace "." "-" | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "unio.labels" -}}
{app.kubernetes.io/name: unio, app.kubernetes.io/instance: {{ quote .Release.Name }}}
{{- end }}

{{/* Empty without TLS. */}}
{{- define "unio.tlsSecret" -}}
{{ .Values.tls.secret | default (ternary "" (print (include "unio.name" .) "-tls") (empty .Values.tls.issuerRef)) }}
{{- end }}

{{- define "unio.config" -}}
{{ $name := include "unio.name" . -}}
persistence true
persistence_location /data/
{{ ternary "allow_anonymous true" "password_file /secret/passwd" .Values.anonymous }}

cluster_name {{ $name }}
cluster_address %h.{{ $name }}-nodes:7883
cluster_seed{{ range until (int .Values.replicas) }} {{ $name }}-{{ . }}.{{ $name }}-nodes{{ end }}
cluster_secret_file /secret/cluster
{{ .Values.config }}
listener 1883
{{- if include "unio.tlsSecret" . }}
listener 8883
certfile /tls/tls.crt
keyfile /tls/tls.key
{{- end }}
{{- if .Values.serviceMonitor.secret }}
admin_listener 9883 0.0.0.0
{{- end }}
{{- end }}

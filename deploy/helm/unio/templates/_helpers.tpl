{{/*
"helm upgrade --reuse-values" passes the values of the old chart without the defaults of this one.
So the templates must work without the keys that release 0.3.0 does not have.
*/}}

{{/*
A StatefulSet's name has at most 52 characters. A Service's has no dots, and begins with a letter.
Where Kubernetes has accepted a Service with a digit first, the release keeps that name.
*/}}
{{- define "unio.name" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name | replace "." "-" | trunc 52 | trimSuffix "-" }}
{{- if regexMatch "^[0-9]" $name }}
{{- if not (lookup "v1" "Service" .Release.Namespace $name) }}
{{- $name = print "unio-" $name | trunc 52 | trimSuffix "-" }}
{{- end }}
{{- end }}
{{- $name }}
{{- end }}

{{- define "unio.labels" -}}
{app.kubernetes.io/name: {{ .Values.nameOverride | default "unio" | quote }}, app.kubernetes.io/instance: {{ quote .Release.Name }}}
{{- end }}

{{/* A map as JSON with strings for all values, which labels and annotations need. */}}
{{- define "unio.strings" -}}
{{- $strings := dict }}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{- $_ := set $strings $key (kindIs "string" $value | ternary $value (toJson $value)) }}
{{- end }}
{{- end }}
{{- toJson $strings }}
{{- end }}

{{- define "unio.image" -}}
{{- $image := .Values.image }}
{{- if kindIs "string" $image }}
{{- $image }}
{{- else }}
{{- with $image.registry }}{{ . }}/{{ end }}
{{- required "image.repository is missing" $image.repository }}
{{- with $image.tag }}:{{ kindIs "string" . | ternary . (int64 .) }}{{ end }}
{{- with $image.digest }}@{{ . }}{{ end }}
{{- end }}
{{- end }}

{{/* Empty for the namespace's default account. */}}
{{- define "unio.serviceAccount" -}}
{{- with .Values.serviceAccount }}
{{- .name | default (ternary "" (include "unio.name" $) (empty .create)) }}
{{- end }}
{{- end }}

{{/* Empty without TLS. */}}
{{- define "unio.tlsSecret" -}}
{{ .Values.tls.secret | default (ternary "" (print (include "unio.name" .) "-tls") (empty .Values.tls.issuerRef)) }}
{{- end }}

{{/* The number of bytes in a quantity such as 512Mi, 1.5G or 1e9. */}}
{{- define "unio.bytes" -}}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15
  "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 }}
{{- $number := regexFind "^\\+?[0-9.]+([eE][-+]?[0-9]+)?" (toString .) }}
{{- $unit := trimPrefix $number (toString .) }}
{{- if not (and $number (hasKey $units $unit)) }}
{{- fail (printf "%v is not a quantity of bytes, such as 512Mi or 10Gi" .) }}
{{- end }}
{{- mulf $number (get $units $unit) | int64 }}
{{- end }}

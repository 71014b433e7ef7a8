{{- define "unio.config" -}}
{{ $name := include "unio.name" . -}}
{{ $ownPorts := include "unio.listeners" .Values.config | splitList " " -}}
{{ $logins := ternary "allow_anonymous true" "password_file /secret/passwd" .Values.anonymous -}}
{{ $perListener := regexMatch "(?m)^[ \\t]*per_listener_settings[ \\t]+true\\b" (toString .Values.config) -}}
persistence true
persistence_location /data/
{{- if not $perListener }}
{{ $logins }}
{{- end }}
{{- with include "unio.memoryLimit" . }}
memory_limit {{ . }}
{{- end }}

cluster_name {{ $name }}
cluster_address %h.{{ $name }}-nodes:7883
cluster_seed{{ range until (int .Values.replicas) }} {{ $name }}-{{ . }}.{{ $name }}-nodes{{ end }}
cluster_secret_file /secret/cluster
{{ .Values.config }}
{{- if not (has "1883" $ownPorts) }}
listener 1883
{{- if $perListener }}
{{ $logins }}
{{- end }}
{{- end }}
{{- if and (include "unio.tlsSecret" .) (not (has "8883" $ownPorts)) }}
listener 8883
certfile /tls/tls.crt
keyfile /tls/tls.key
{{- if $perListener }}
{{ $logins }}
{{- end }}
{{- end }}
{{- if .Values.serviceMonitor.secret }}
admin_listener 9883 0.0.0.0
{{- end }}
{{- end }}

{{/*
Half of the container's limit, because garbage, the program and the kernel's buffers need the rest.
A node does not start with less than 32 MB. Empty without a limit, or if "config" has the option.
*/}}
{{- define "unio.memoryLimit" -}}
{{- $limit := ((.Values.resources).limits).memory }}
{{- if and $limit (not (regexMatch "(?m)^\\s*memory_limit\\s" (toString .Values.config))) }}
{{- max 32000000 (div (include "unio.bytes" $limit) 2) }}
{{- end }}
{{- end }}

{{/* The ports in the text of a configuration that other pods can reach, separated by spaces. */}}
{{- define "unio.listeners" -}}
{{- $ports := list }}
{{- range regexFindAll "(?m)^[ \\t]*(listener|port)[ \\t]+[^#\\r\\n]+" (toString .) -1 }}
{{- $words := append (regexSplit "\\s+" (trim .) -1) "" }}
{{- $port := int (index $words 1) }}
{{- if and $port (not (regexMatch "^(localhost$|::1$|127\\.)" (index $words 2))) }}
{{- $ports = append $ports $port }}
{{- end }}
{{- end }}
{{- $ports | uniq | join " " }}
{{- end }}

{{/* The ports of all listeners by their names, as YAML. */}}
{{- define "unio.ports" -}}
{{- $names := dict "1883" "mqtt" "8883" "mqtts" }}
{{- range include "unio.listeners" (include "unio.config" .) | splitList " " }}
{{ get $names . | default (print "tcp-" .) }}: {{ . }}
{{- end }}
{{- end }}

{{/* The ports of the clients' Service, as a YAML list. */}}
{{- define "unio.servicePorts" -}}
{{- $listeners := include "unio.ports" . | fromYaml }}
{{- $ports := .Values.service.ports | default dict }}
{{- $nodePorts := .Values.service.nodePorts | default dict }}
{{- range $key, $numbers := dict "ports" $ports "nodePorts" $nodePorts }}
{{- range $name, $number := $numbers }}
{{- if and $number (not (hasKey $listeners $name)) }}
{{- fail (printf "service.%s.%s has no listener. Add one to \"config\", or use one of these names: %s" $key $name (keys $listeners | sortAlpha | join ", ")) }}
{{- end }}
{{- end }}
{{- end }}
{{- $nameOfPort := dict }}
{{- range $name, $listener := $listeners }}
{{- $port := get $ports $name }}
{{- if ne (toString $port) "false" }}
{{- $number := $port | default $listener | int | toString }}
{{- with get $nameOfPort $number }}
{{- fail (printf "%s and %s both have the Service's port %s. In service.ports, give one of them another number, or false." . $name $number) }}
{{- end }}
{{- $_ := set $nameOfPort $number $name }}
- name: {{ $name }}
  port: {{ $number }}
  targetPort: {{ int $listener }}
  {{- with get $nodePorts $name }}
  nodePort: {{ int . }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}

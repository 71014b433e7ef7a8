{{- $service := .Values.service }}
{{- $external := or (ne $service.type "ClusterIP") $service.externalIPs }}
{{- if and (eq (toString $service.externalTrafficPolicy) "Local") (not $external) }}
{{- fail "service.externalTrafficPolicy Local needs the service.type NodePort or LoadBalancer" }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "unio.name" . | quote }}
  labels: {{ merge (include "unio.labels" . | fromYaml) (include "unio.strings" $service.labels | fromJson) | toJson }}
  annotations: {{ include "unio.strings" $service.annotations }}
spec:
  type: {{ $service.type }}
  {{- if and $external $service.externalTrafficPolicy }}
  externalTrafficPolicy: {{ $service.externalTrafficPolicy }}
  {{- end }}
  {{- range $key, $value := omit $service "type" "annotations" "labels" "ports" "nodePorts" "externalTrafficPolicy" }}
  {{- if $value }}
  {{ $key }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  selector: {{ include "unio.labels" . }}
  ports:
    {{- include "unio.servicePorts" . | trim | required "service.ports leaves the Service no port" | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "unio.name" . }}-nodes
  labels: {{ include "unio.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes become ready only after they have found each other
  selector: {{ include "unio.labels" . }}
  ports:
    - {name: cluster, port: 7883}
    - {name: admin, port: 9883}

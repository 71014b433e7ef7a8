apiVersion: v1
kind: Service
metadata:
  name: {{ include "unio.name" . }}
  labels: {{ include "unio.labels" . }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{ include "unio.labels" . }}
  ports:
    - {name: mqtt, port: 1883}
    {{- if include "unio.tlsSecret" . }}
    - {name: mqtts, port: 8883}
    {{- end }}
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

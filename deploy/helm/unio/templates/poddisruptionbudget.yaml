apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "unio.name" . | quote }}
  labels: {{ include "unio.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "unio.labels" . }}

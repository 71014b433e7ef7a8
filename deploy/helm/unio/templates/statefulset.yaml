apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "unio.name" . }}
  labels: {{ include "unio.labels" . }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "unio.name" . }}-nodes
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "unio.labels" . }}
  template:
    metadata:
      labels: {{ include "unio.labels" . }}
      annotations:
        checksum/config: {{ include "unio.config" . | sha256sum | quote }}
    spec:
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 1883 # the broker begins as root, and becomes this user
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ include "unio.labels" . }}
      containers:
        - name: unio
          image: {{ quote .Values.image }}
          resources: {{ toJson .Values.resources }}
          lifecycle:
            preStop: # until the Service sends no new clients
              sleep: {seconds: 5}
          readinessProbe:
            periodSeconds: 5
            timeoutSeconds: 5
            exec:
              command: [unio, health, --ready, -c, /config/mosquitto.conf]
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /config}
            - {name: secret, mountPath: /secret}
            {{- if include "unio.tlsSecret" . }}
            - {name: tls, mountPath: /tls}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ include "unio.name" . }}}
        - name: secret
          secret: {secretName: {{ quote .Values.secret }}, defaultMode: 0440}
        {{- with include "unio.tlsSecret" . }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}

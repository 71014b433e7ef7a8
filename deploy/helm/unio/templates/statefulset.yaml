{{- include "unio.checkUpgrade" . }}
{{- $ports := include "unio.ports" . | fromYaml }}
{{- $podSecurity := .Values.podSecurityContext | default (dict "fsGroup" 1883) | deepCopy }}
{{- range $ports }}
{{- if and (lt (int .) 1024) (not $podSecurity.sysctls) }}
{{- /* Without this setting, only root can listen on such a port. */}}
{{- $_ := set $podSecurity "sysctls" (list (dict "name" "net.ipv4.ip_unprivileged_port_start" "value" "0")) }}
{{- end }}
{{- end }}
{{- /* The admin socket is in /tmp, or for root in /run. An extra mount replaces such a folder. */}}
{{- $scratch := list "log" "run" "tmp" }}
{{- range .Values.extraVolumeMounts }}
{{- $scratch = without $scratch (trimAll "/" .mountPath) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "unio.name" . | quote }}
  labels: {{ include "unio.labels" . }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "unio.name" . }}-nodes
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "unio.labels" . }}
  template:
    metadata:
      labels: {{ merge (include "unio.labels" . | fromYaml) (include "unio.strings" .Values.podLabels | fromJson) | toJson }}
      annotations:
        {{- range $key, $value := include "unio.strings" .Values.podAnnotations | fromJson }}
        {{ quote $key }}: {{ quote $value }}
        {{- end }}
        checksum/config: {{ include "unio.config" . | sha256sum | quote }}
    spec:
      automountServiceAccountToken: {{ (.Values.serviceAccount).automount | default false }}
      {{- with include "unio.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      securityContext: {{ toJson $podSecurity }}
      {{- range $key, $value := pick .Values "imagePullSecrets" "initContainers" "priorityClassName" "tolerations" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ include "unio.strings" . }}
      {{- end }}
      terminationGracePeriodSeconds: 60
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ include "unio.labels" . }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      {{- if $.Values.requireZones }}
      {{- fail "topologySpreadConstraints replaces the spread that requireZones applies to: set only one of them" }}
      {{- end }}
      topologySpreadConstraints: {{ toJson . }}
      {{- else }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ if .Values.requireZones }}DoNotSchedule{{ else }}ScheduleAnyway{{ end }}
          labelSelector:
            matchLabels: {{ include "unio.labels" . }}
      {{- end }}
      containers:
        - name: unio
          image: {{ include "unio.image" . | quote }}
          {{- if and (kindIs "map" .Values.image) .Values.image.pullPolicy }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- end }}
          securityContext: {{ .Values.securityContext | default dict | toJson }}
          ports:
            {{- range $name, $port := $ports }}
            - {name: {{ $name }}, containerPort: {{ int $port }}}
            {{- end }}
          resources: {{ toJson .Values.resources }}
          env:
            - name: UNIO_CLUSTER_ZONE # Kubernetes 1.35 copies this label from the pod's node.
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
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
            {{- range $scratch }}
            - {name: unio-{{ . }}, mountPath: /{{ . }}}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ include "unio.name" . | quote }}}
        - name: secret
          secret: {secretName: {{ quote .Values.secret }}, defaultMode: 0440}
        {{- with include "unio.tlsSecret" . }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- range $scratch }}
        - {name: unio-{{ . }}, emptyDir: {}}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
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
            storage: {{ quote .Values.storage.size }}

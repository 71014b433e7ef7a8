# A cluster of three nodes, each with a disk of its own. docs/cluster.md describes clusters.
# It needs Kubernetes 1.30 or later, for the sleep action of preStop.
#
#   kubectl create secret generic unio --from-literal=cluster="$(head -c 32 /dev/urandom | base64)"
#   kubectl apply -f kubernetes.yaml
#   kubectl exec unio-0 -- unio cluster status -c /config/mosquitto.conf
#
# Before you use it: set users and passwords instead of allow_anonymous, and the size of the disks.
#
# While no pod is ready, as after a wrong image, Kubernetes does not finish a rollout. Apply the
# correction, then replace all pods. Their data stays.
#
#   kubectl delete pod -l app=unio
apiVersion: v1
kind: ConfigMap
metadata:
  name: unio
data:
  mosquitto.conf: |
    listener 1883
    allow_anonymous true

    persistence true
    persistence_location /data/
    # Half of the container's limit.
    memory_limit 1073741824

    cluster_name home
    cluster_address %h.unio-machines:7883
    cluster_seed unio-0.unio-machines unio-1.unio-machines unio-2.unio-machines
    cluster_secret_file /secret/cluster
---
# The address for clients. Any node serves any client.
apiVersion: v1
kind: Service
metadata:
  name: unio
spec:
  selector:
    app: unio
  ports:
    - name: mqtt
      port: 1883
---
# The names of the nodes, for each other. They must find each other before they serve clients.
apiVersion: v1
kind: Service
metadata:
  name: unio-machines
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: unio
  ports:
    - name: cluster
      port: 7883
---
# Kubernetes takes away one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: unio
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: unio
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: unio
spec:
  replicas: 3
  serviceName: unio-machines
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: unio
  template:
    metadata:
      labels:
        app: unio
    spec:
      automountServiceAccountToken: false
      # With the container's, this meets the Pod Security Standard "restricted".
      securityContext:
        runAsNonRoot: true
        runAsUser: 1883
        runAsGroup: 1883
        fsGroup: 1883
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # a node that stops gives its sessions to the others first
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app: unio
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: unio
      containers:
        - name: unio
          image: uniomq/unio
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            requests:
              memory: 256Mi
            limits:
              memory: 2Gi
          env:
            - name: UNIO_CLUSTER_ZONE # Kubernetes 1.35 copies this label from the pod's node.
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
          ports:
            - name: mqtt
              containerPort: 1883
            - name: cluster
              containerPort: 7883
          # The Service first stops sending new clients here. Then the broker gets SIGTERM, and gives
          # its sessions to the others. Its data stays: see docs/cluster.md for taking a node away.
          lifecycle:
            preStop:
              sleep:
                seconds: 5
          # A liveness probe must not have --ready: a node that waits for the others is not ready.
          readinessProbe:
            periodSeconds: 5
            timeoutSeconds: 5
            exec:
              command: [unio, health, --ready, -c, /config/mosquitto.conf]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /config
            - name: secret
              mountPath: /secret
            - name: tmp # for the admin socket
              mountPath: /tmp
      volumes:
        - name: tmp
          emptyDir: {}
        - name: config
          configMap:
            name: unio
        - name: secret
          secret:
            secretName: unio
            defaultMode: 0440
  # To enlarge the volumes later, see Operations in docs/guides/kubernetes.md.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi

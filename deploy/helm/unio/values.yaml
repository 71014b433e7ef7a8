# 1, 3 or 5. Drain and remove nodes before you lower it.
replicas: 3

# One text, such as registry.example.org/unio:1.2.3, also works in place of these keys.
image:
  registry: ""
  repository: uniomq/unio
  tag: ""
  digest: ""
  pullPolicy: ""
imagePullSecrets: []

# The objects have the name of the release, unless this is set. The volumes keep their names, so a
# later change starts an empty cluster.
fullnameOverride: ""
# The label app.kubernetes.io/name, if not "unio". It cannot change later.
nameOverride: ""

# A Secret with the key "cluster", with which the nodes authenticate each other, and the key
# "passwd", a password file.
secret: unio
# true: clients need no password, and the Secret no "passwd".
anonymous: false

# Further lines of unio.conf. They precede the chart's listeners. With per_listener_settings true,
# the password file or "anonymous" applies only to the chart's listeners.
config: ""

# The Service has a port for each listener, also for those in "config", unless it is bound to
# loopback. The ports are named mqtt (1883), mqtts (8883) and tcp-NUMBER.
service:
  type: ClusterIP
  annotations: {}
  labels: {}
  ports: {} # another number, or false for no port, such as {mqtt: false, tcp-9001: 80}
  nodePorts: {} # such as {mqtt: 31883}
  externalTrafficPolicy: "" # With Local, the broker sees the addresses of its clients.
  clusterIP: ""
  externalIPs: []
  ipFamilies: []
  ipFamilyPolicy: ""
  loadBalancerClass: ""
  loadBalancerIP: ""
  loadBalancerSourceRanges: []
  sessionAffinity: ""

# Kubernetes does not let an upgrade change these. Helm then prints how to enlarge the volumes.
storage:
  size: 10Gi
  className: ""

# With a memory limit, the chart sets memory_limit to half of it, unless "config" sets it.
resources: {}

# These meet the Pod Security Standard "restricted". On OpenShift, set the three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1883
  runAsGroup: 1883
  fsGroup: 1883
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# The broker does not use the Kubernetes API. An account can give flows an identity in a cloud.
serviceAccount:
  create: false
  name: ""
  annotations: {}
  automount: false

podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# By default the pods prefer different hosts.
affinity: {}
# By default the pods are spread over the zones where that is possible.
topologySpreadConstraints: []
# With true, a pod that would make that default spread uneven is not scheduled. Neither is a pod
# scheduled on a node without a zone.
requireZones: false

# Lists in the form of the Kubernetes API.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []

# Port 8883 opens with an existing TLS Secret, or with an issuer of cert-manager.
tls:
  secret: ""
  issuerRef: {} # such as {kind: ClusterIssuer, name: letsencrypt}
  dnsNames: []

# For the Prometheus Operator. It opens the admin listener to the pod network, without TLS.
serviceMonitor:
  # A Secret with the key "key": an API key with the scope clients:read.
  secret: ""
  labels: {}

# 1, 3 or 5. Drain and remove nodes before you lower it.
replicas: 3
image: uniomq/unio

# A Secret with the key "cluster", with which the nodes authenticate each other, and the key
# "passwd", a password file.
secret: unio
# true: clients need no password, and the Secret no "passwd".
anonymous: false

# Further lines of unio.conf. They precede the listeners.
config: ""

service:
  type: ClusterIP
  annotations: {}

storage:
  size: 10Gi
  className: ""

resources: {}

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

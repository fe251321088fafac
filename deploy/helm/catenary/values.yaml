# How many nodes. The first three begin the cluster, and need one another for that; all others join it, immediately or later. A node that
# is to go is drained and removed first: the highest number leaves, as docs/operations.md says.
replicas: 3

# made from deploy/Dockerfile
image: catenary:0.1.0

# A secret with two entries, made beforehand: join-secret, which the nodes share, and operator, the peer id of the key that may do
# everything.
secretName: catenary

# of each node. Blocks are replicated: three nodes hold three times what is written to a stream of three shards
storage: 20Gi
# the cluster's default if it is empty
storageClass: ""

# What fails together, by a field of the pod. Where pods have the label of their zone, that is better; a pod without it doesn't start:
# metadata.labels['topology.kubernetes.io/zone']
zoneFrom: spec.nodeName

# Where clients and nodes outside the Kubernetes cluster reach a pod, if not at the pod's own address: HOST:PORT or a multiaddr.
# $(POD_NAME) and $(HOST_IP) stand for the pod's own, as in $(POD_NAME).example.com:4001. The other pods use this address, too.
announce: ""

# An etcd by which nodes find one another besides DNS, such as https://etcd.example:2379/catenary/orders. If it asks for a client
# certificate, name a secret with ca.crt, tls.crt and tls.key, as cert-manager makes it.
etcd:
  url: ""
  secretName: ""

# Also serves Kafka clients, at port 9092 of each pod. To log in, they need TLS: name a secret with tls.crt and tls.key for the names
# of the pods, as cert-manager makes it.
kafka:
  enabled: false
  secretName: ""

# Also serves the web console, at port 8080 of each pod: kubectl port-forward service/catenary-console 8080. For an ingress, name the
# host under which browsers open it, and a secret with its certificate: browsers keep the page's key only with TLS.
console:
  enabled: false
  host: ""
  tlsSecretName: ""
  ingressClassName: ""
  # address of a dashboard that the page links to for more than the last hour
  dashboard: ""

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

networkPolicy: true
clusterDomain: cluster.local

# docs/operations/kubernetes.md explains the common tasks. values.schema.json rejects values that aren't listed here.

# The number of nodes. The first three create the cluster together, and all others join it. Before you lower it, drain
# and remove the nodes with the highest numbers.
replicas: 3

# The number of processes of each node, from 1 to 16 (docs/operations/cells.md). `auto` is one for each 1.5 cores of
# `resources.limits.cpu` and for each GiB of `resources.limits.memory`, at most 8. Without a CPU limit, it is 1.
cells: auto

# An image built from deploy/Dockerfile.
image: catenary:0.5.0
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# An existing secret with two entries: `join-secret`, which the nodes share, and `operator`, the peer id of the key that
# has all permissions.
secretName: catenary

# The size of each node's volume. `helm upgrade` alone can't change it or its class.
storage: 20Gi
# If it is empty, the cluster's default class is used.
storageClass: ""

# The field of a pod that names its failure domain. If pods have the label of their zone, prefer
# metadata.labels['topology.kubernetes.io/zone']. A pod without that label doesn't start.
zoneFrom: spec.nodeName

# Serves records over HTTP at port 4437 of each pod, and creates the Service `RELEASE-http` for all ready pods.
httpApi:
  enabled: false
  # The host names under which clients without a login may use it, besides the Service's own names.
  hosts: []
  # The origins whose web pages may use it, such as https://app.example.
  origins: []
  # The addresses or ranges of the proxies that end TLS. Include no other pod: it could name any address as its client's.
  proxies: []

# Serves Kafka clients at port 9092 of each pod. The values for TLS and logins also apply to `httpApi`, even without
# `enabled`.
kafka:
  enabled: false
  # A secret with `tls.crt` and `tls.key`, as cert-manager creates it. Clients need TLS to log in. The certificate must
  # cover the Service's name, the pods' names below it, and `external.host` if you use it.
  secretName: ""
  # A secret whose key `secret` has at least 32 random characters. It encrypts the passwords of users, who have none
  # without it. Keep a copy with your backups.
  usersSecretName: ""
  # A secret with `ca.crt`: the CAs whose certificates log clients in. Use one that signs nothing else.
  clientCaSecretName: ""
  # The part of such a certificate that is the user's name: subject or cn.
  clientName: subject
  # The SASL mechanisms that clients may use, such as SCRAM-SHA-512. An empty list allows all that are set up.
  mechanisms: []
  # Refuses connections without TLS. This requires `secretName`.
  requireTls: false
  # Logs clients in with tokens. `jwks` is the https URL of the issuer's keys, and `claim` has the user's name.
  oauth:
    issuer: ""
    audience: ""
    # The claim with the audience, if that isn't `aud`. The access tokens of Amazon Cognito need `client_id`.
    audienceClaim: ""
    jwks: ""
    claim: sub

# Creates a Service for each pod, for clients outside the Kubernetes cluster.
external:
  # Serves Kafka clients. This requires `kafka.enabled`.
  kafka: false
  # Serves Catenary's own clients. Nodes then announce these Services, and also use them to reach each other.
  native: false
  # NodePort or LoadBalancer. A load balancer has the ports 9094 for Kafka clients, and 4001 for the others.
  type: NodePort
  # With Local, nodes see each client's own address, and only the machine of a pod serves that pod's ports. With
  # Cluster, every machine serves them, but ACLs and limits then see the address of a machine.
  trafficPolicy: Local
  # The host at which clients reach a pod. $(HOST_IP) and $(POD_NAME) stand for the pod's own. Load balancers need a
  # name for each pod, such as $(POD_NAME).example.com.
  host: $(HOST_IP)
  # The number of consecutive ports of each kind that a pod gets. Each cell needs one, so this also limits `cells: auto`.
  # With NodePort, a change moves the ports of all pods but the first, so leave room for more cells.
  portsPerPod: 1
  # With NodePort, the ports of pod N begin at these ports plus N times `portsPerPod`.
  firstKafkaPort: 30900
  firstNativePort: 30400
  # Annotations of the Services. $(POD_NAME) is replaced here, too, for instance for ExternalDNS.
  annotations: {}

# The address that a node announces if you route to the pods yourself, instead of using `external.native`: HOST:PORT or
# a multiaddr, such as $(POD_NAME).example.com:4001. The other pods use this address, too. Further cells announce the
# ports that follow. The chart can't know whether you route those, so `cells: auto` is 1 then.
announce: ""

# Serves the web console: kubectl port-forward service/catenary-console 8080
console:
  enabled: false
  # Creates an Ingress for this host. It needs a certificate, because browsers keep the page's key only with TLS.
  host: ""
  tlsSecretName: ""
  ingressClassName: ""
  # The URL of a dashboard that the page links to for more than the last hour.
  dashboard: ""

# Runs a pod with the command line: kubectl exec deploy/catenary-client -- catenary node list
client:
  enabled: false
  # An existing secret whose entry `key` is the private key for these commands, and for `helm test`. Anyone who may run
  # commands in the pod has this key's permissions.
  secretName: catenary-client

# Gives the nodes a bucket for old segments. Afterwards, run once: catenary archive enable
archive:
  # For instance s3://acme-logs/prod
  url: ""
  # An existing secret whose entries become variables, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and
  # AWS_ENDPOINT_URL_S3. It isn't needed if `serviceAccountName` has a role for the bucket.
  secretName: ""

# Backs the cluster up regularly, to the directory `catenary` of a volume.
backup:
  enabled: false
  schedule: "0 * * * *"
  # An existing PersistentVolumeClaim. The chart doesn't create it, so that `helm uninstall` can't delete it.
  claimName: catenary-backup
  # An existing secret whose entry `key` is a private key with the permissions `observe` and `read` on all streams.
  secretName: catenary-backup
  # Further options of `catenary backup`, such as --keep=48.
  extraArgs: []

# Continues the cluster in `backup.claimName` instead of founding a new one: pod 0 waits for a restored directory, and
# the other pods join it. The client pod gets the backup's volume, and regular backups pause.
restore:
  enabled: false

# Lets `helm upgrade` fail before it changes anything, if a pod is unready or if a pod that would be dropped is still a
# member. To upgrade anyway, for instance to repair a pod that can't start, pass --no-hooks.
upgradeCheck:
  enabled: true
  # How long the check waits for the cluster to become healthy.
  waitSeconds: 60

# Lets nodes find each other through etcd as well as DNS.
etcd:
  # For instance https://etcd.example:2379/catenary/orders
  url: ""
  # A secret with `ca.crt`, `tls.crt` and `tls.key`, if etcd requires a client certificate.
  secretName: ""

# Lets the Prometheus Operator scrape the nodes, as the job "catenary" that deploy/grafana expects.
podMonitor:
  enabled: false
  labels: {}
  interval: 30s

# Opens the ports for clients to everyone, because clients authenticate, and the port for health checks and metrics to
# this namespace only.
networkPolicy:
  enabled: true
  # Further peers that may reach health checks and metrics, for instance:
  #   - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }
  metricsFrom: []

log:
  # json or text
  format: json
  # error, warn, info or debug
  level: info

# There is no CPU limit, because a throttled node delays its clients. Memory that a node doesn't use caches its files.
resources:
  requests:
    cpu: 500m
  limits: {}
# A pod gets this much memory for each of its cells, unless `resources` has a request or a limit for memory. A limit of
# 0 is no limit.
memoryPerCell:
  requestGi: 1
  limitGi: 2

# These values apply to the nodes only.
podAnnotations: {}
podLabels: {}
priorityClassName: ""
# By default, the nodes prefer different machines and different zones. These two values replace the defaults.
affinity: {}
topologySpreadConstraints: []
# Further options of `catenary node`, such as --lost-after=30min.
extraArgs: []
# Further variables, such as CATENARY_TRIM_DELAY. An option that the chart passes takes precedence over its variable.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# These values apply to all pods: the nodes, the client, backups, the upgrade check and the test.
nodeSelector: {}
tolerations: []
# No pod uses the Kubernetes API, so none gets the account's token.
serviceAccountName: ""
# On OpenShift, which assigns the ids, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

clusterDomain: cluster.local

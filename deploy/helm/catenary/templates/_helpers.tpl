{{/* The labels of the nodes, and of all objects that belong to them. */}}
{{- define "catenary.labels" -}}
app.kubernetes.io/name: catenary
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* The labels of all other pods. Their name differs, so that neither a Service nor the budget selects them. */}}
{{- define "catenary.toolLabels" -}}
app.kubernetes.io/name: catenary-{{ .tool }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* The headless Service's full name. The container needs the variable of "catenary.namespaceEnv". */}}
{{- define "catenary.service" -}}
{{ .Release.Name }}.$(NAMESPACE).svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "catenary.namespaceEnv" -}}
- name: NAMESPACE
  valueFrom:
    fieldRef:
      fieldPath: metadata.namespace
{{- end }}

{{/* Converts a quantity of Kubernetes, such as 1500m or 4Gi, to a number. */}}
{{- define "catenary.quantity" -}}
{{- $factors := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 }}
{{- $factors = merge $factors (dict "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776) }}
{{- $unit := regexFind "[a-zA-Z]*$" (toString .) }}
{{- mulf (trimSuffix $unit (toString .)) (get $factors $unit) }}
{{- end }}

{{/* The number of cells of each node. */}}
{{- define "catenary.cells" -}}
{{- $limits := .Values.resources.limits | default dict }}
{{- if ne (toString .Values.cells) "auto" }}
{{- int .Values.cells }}
{{- else if or .Values.announce (not $limits.cpu) }}
{{- 1 }}
{{- else }}
{{- $cells := divf (include "catenary.quantity" $limits.cpu) 1.5 | floor | min 8 }}
{{- with $limits.memory }}
{{- $cells = divf (include "catenary.quantity" .) 1073741824 | floor | min $cells }}
{{- end }}
{{- if or .Values.external.kafka .Values.external.native }}
{{- $cells = min $cells .Values.external.portsPerPod }}
{{- end }}
{{- max 1 $cells }}
{{- end }}
{{- end }}

{{/* The resources of a node's container. */}}
{{- define "catenary.nodeResources" -}}
{{- $resources := deepCopy .Values.resources }}
{{- $cells := include "catenary.cells" . }}
{{- if not (or ($resources.requests).memory ($resources.limits).memory) }}
{{- range $kind, $each := dict "requests" .Values.memoryPerCell.requestGi "limits" .Values.memoryPerCell.limitGi }}
{{- if $each }}
{{- $resources = merge $resources (dict $kind (dict "memory" (printf "%dGi" (mul $cells $each)))) }}
{{- end }}
{{- end }}
{{- end }}
{{- toYaml $resources }}
{{- end }}

{{/* The fields that all pods have in common. */}}
{{- define "catenary.pod" -}}
automountServiceAccountToken: false
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ . | quote }}
{{- end }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ $field }}:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- end }}

{{/* The fields that all containers have in common. */}}
{{- define "catenary.container" -}}
image: {{ .Values.image }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
{{- end }}

{{/* The fields of a container that runs next to the nodes. A namespace with a quota requires resources. */}}
{{- define "catenary.toolContainer" -}}
{{ include "catenary.container" . }}
resources:
  requests: { cpu: 50m, memory: 128Mi }
  limits: { memory: 1Gi }
{{- end }}

{{/* A container that runs files/check-pods.mjs. */}}
{{- define "catenary.checkContainer" -}}
- name: check
  {{- include "catenary.toolContainer" . | nindent 2 }}
  terminationMessagePolicy: FallbackToLogsOnError
  command:
    - node
    - --input-type=module
    - --eval
    - |
      {{- .Files.Get "files/check-pods.mjs" | trim | nindent 6 }}
  env:
    {{- include "catenary.namespaceEnv" . | nindent 4 }}
    - { name: SERVICE, value: {{ include "catenary.service" . | quote }} }
    - { name: REPLICAS, value: {{ int .Values.replicas | quote }} }
    - { name: WAIT_SECONDS, value: {{ int .Values.upgradeCheck.waitSeconds | quote }} }
{{- end }}

{{/*
The fields of a container in which the command line finds the cluster. Its command must begin with "catenary.copyKey",
and its pod needs "catenary.clientVolumes".
*/}}
{{- define "catenary.clientContainer" -}}
{{ include "catenary.toolContainer" . }}
workingDir: /tmp
env:
  {{- include "catenary.namespaceEnv" . | nindent 2 }}
  - { name: CATENARY_PEERS, value: "{{ include "catenary.service" . }}:4001" }
  - { name: CATENARY_KEY, value: /private/key }
  - { name: HOME, value: /tmp }
volumeMounts:
  - { name: secret, mountPath: /secret, readOnly: true }
  - { name: private, mountPath: /private }
  - { name: tmp, mountPath: /tmp }
{{- end }}

{{/* The file of a secret is readable by its group, which every command would warn about. */}}
{{- define "catenary.copyKey" -}}
install -m 600 /secret/key /private/key
{{- end }}

{{/* Its argument is the name of the secret with the key. */}}
{{- define "catenary.clientVolumes" -}}
- name: secret
  secret:
    secretName: {{ . }}
    defaultMode: 288 # 0440
    items:
      - { key: key, path: key }
- { name: private, emptyDir: { medium: Memory, sizeLimit: 1Mi } }
- { name: tmp, emptyDir: {} }
{{- end }}

{{- define "catenary.backupVolume" -}}
- name: backup
  persistentVolumeClaim:
    claimName: {{ .Values.backup.claimName }}
{{- end }}

{{/* Fails for combinations of values that can't work. */}}
{{- define "catenary.validate" -}}
{{- $external := .Values.external }}
{{- /* The name becomes that of Services, and part of a label of at most 63 characters that ends in a hash. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" .Release.Name) }}
{{- fail "The release's name must start with a letter, and have at most 52 letters, digits and dashes. Choose another one" }}
{{- end }}
{{- $http := .Values.httpApi }}
{{- if and (or $http.hosts $http.origins $http.proxies) (not $http.enabled) }}
{{- fail "httpApi.hosts, httpApi.origins and httpApi.proxies have no effect without httpApi.enabled. Set it, too" }}
{{- end }}
{{- if and (or $external.kafka (and .Values.kafka.secretName (not $http.enabled))) (not .Values.kafka.enabled) }}
{{- fail "external.kafka and kafka.secretName have no effect without kafka.enabled. Set it, too" }}
{{- end }}
{{- $oauth := .Values.kafka.oauth }}
{{- $needsTls := or .Values.kafka.clientCaSecretName (and (or .Values.kafka.usersSecretName $oauth.issuer) (not $http.proxies)) }}
{{- if and $needsTls (not .Values.kafka.secretName) }}
{{- fail "Kafka clients can only log in with TLS. Set kafka.secretName, too" }}
{{- end }}
{{- if and (or $oauth.issuer $oauth.audience $oauth.jwks) (not (and $oauth.issuer $oauth.audience $oauth.jwks)) }}
{{- fail "kafka.oauth needs all of issuer, audience and jwks" }}
{{- end }}
{{- if and (or .Values.console.host .Values.console.dashboard) (not .Values.console.enabled) }}
{{- fail "console.host and console.dashboard have no effect without console.enabled. Set it, too" }}
{{- end }}
{{- if and .Values.archive.secretName (not .Values.archive.url) }}
{{- fail "archive.secretName has no effect without archive.url. Set it, too" }}
{{- end }}
{{- if and .Values.etcd.secretName (not .Values.etcd.url) }}
{{- fail "etcd.secretName has no effect without etcd.url. Set it, too" }}
{{- end }}
{{- if and .Values.restore.enabled (not .Values.client.enabled) }}
{{- fail "A restore runs in the client pod. Set client.enabled, too" }}
{{- end }}
{{- if and $external.native .Values.announce }}
{{- fail "external.native and announce both set the address that nodes announce. Use only one of them" }}
{{- end }}
{{- if and (or $external.kafka $external.native) (gt (int (include "catenary.cells" .)) (int $external.portsPerPod)) }}
{{- fail "Each cell needs an external port of its own. Set external.portsPerPod to at least `cells`" }}
{{- end }}
{{- if and $external.kafka $external.native (eq $external.type "NodePort") }}
{{- $distance := sub $external.firstKafkaPort $external.firstNativePort }}
{{- if lt (max $distance (sub 0 $distance)) (mul .Values.replicas $external.portsPerPod) }}
{{- fail "The pods' ports overlap. Set external.firstKafkaPort and external.firstNativePort at least `replicas` times external.portsPerPod apart" }}
{{- end }}
{{- end }}
{{- if and (or $external.kafka $external.native) (eq $external.type "LoadBalancer") }}
{{- if not (contains "$(POD_NAME)" $external.host) }}
{{- fail "Each load balancer needs a name of its own. Set external.host, for instance to $(POD_NAME).example.com" }}
{{- end }}
{{- end }}
{{- end }}

apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  clusterIP: None
  # nodes find one another before they are ready
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: {{ .Release.Name }}
  ports:
    # its name is what nodes ask DNS for
    - { name: catenary, port: 4001, targetPort: catenary }
    - { name: http, port: 9464, targetPort: http }
    {{- if .Values.kafka.enabled }}
    - { name: kafka, port: 9092, targetPort: kafka }
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  serviceName: {{ .Release.Name }}
  replicas: {{ .Values.replicas }}
  # the first start needs the founders together, three at most
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  # a pod counts as updated once it has been ready for so long
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: catenary
      app.kubernetes.io/instance: {{ .Release.Name }}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: catenary
        app.kubernetes.io/instance: {{ .Release.Name }}
    spec:
      # the preStop hook's two minutes, and one to stop
      terminationGracePeriodSeconds: 180
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: catenary
                    app.kubernetes.io/instance: {{ .Release.Name }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: catenary
              app.kubernetes.io/instance: {{ .Release.Name }}
      containers:
        - name: catenary
          image: {{ .Values.image }}
          args:
            - node
            - --data=/data/node
            # of IPv4 and IPv6, as far as the pod has them
            - --listen=/ip4/0.0.0.0/tcp/4001
            - --listen=/ip6/::/tcp/4001
            - --http=*:9464
            {{- if .Values.announce }}
            - --announce={{ .Values.announce }}
            {{- end }}
            {{- if .Values.kafka.enabled }}
            - --kafka=0.0.0.0:9092=$(POD_NAME).{{ .Release.Name }}.$(NAMESPACE).svc.{{ .Values.clusterDomain }}:9092
            {{- end }}
            {{- if .Values.console.enabled }}
            - --console=0.0.0.0:8080
            {{- end }}
            {{- if .Values.console.host }}
            - --console-host={{ .Values.console.host }}
            {{- end }}
            {{- if .Values.console.dashboard }}
            - --console-dashboard={{ .Values.console.dashboard }}
            {{- end }}
            {{- if .Values.kafka.secretName }}
            - --kafka-cert=/kafka/tls.crt
            - --kafka-key=/kafka/tls.key
            {{- end }}
            # volumes are mounted before a pod starts: an empty one is new
            - --new-directory
            - --expect={{ .Values.replicas | min 3 }}
            - --operator=$(OPERATOR)
            - --join-secret=/secret/join-secret
            - --bootstrap=dns:{{ .Release.Name }}.$(NAMESPACE).svc.{{ .Values.clusterDomain }}
            {{- if .Values.etcd.url }}
            - --bootstrap=etcd:{{ .Values.etcd.url }}
            {{- end }}
            {{- if .Values.etcd.secretName }}
            - --etcd-ca=/etcd/ca.crt
            - --etcd-cert=/etcd/tls.crt
            - --etcd-key=/etcd/tls.key
            {{- end }}
            - --zone=$(ZONE)
            - --log=json
            - --log-level=info
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- if .Values.announce }}
            - name: HOST_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            {{- end }}
            # what fails together
            - name: ZONE
              valueFrom:
                fieldRef:
                  fieldPath: {{ .Values.zoneFrom }}
            - name: OPERATOR
              valueFrom:
                secretKeyRef:
                  name: {{ .Values.secretName }}
                  key: operator
          ports:
            - { name: catenary, containerPort: 4001 }
            - { name: http, containerPort: 9464 }
            {{- if .Values.kafka.enabled }}
            - { name: kafka, containerPort: 9092 }
            {{- end }}
            {{- if .Values.console.enabled }}
            - { name: console, containerPort: 8080 }
            {{- end }}
          # A node stops only while every stream keeps a majority without it. It waits for that, such as for the pod before it to
          # catch up. It hands its masterships over automatically.
          lifecycle:
            preStop:
              httpGet: { path: "/can-stop?wait=120", port: http }
          # no quorum is asked for: a node that lives is never restarted for others that don't
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
          # No limit of the CPU: a node that is held back misses elections. Beyond its heap a node needs memory for what it has
          # not written yet, and for files that are read: what is left over is their cache.
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secret, mountPath: /secret, readOnly: true }
            {{- if .Values.etcd.secretName }}
            - { name: etcd, mountPath: /etcd, readOnly: true }
            {{- end }}
            {{- if .Values.kafka.secretName }}
            - { name: kafka, mountPath: /kafka, readOnly: true }
            {{- end }}
      volumes:
        - name: secret
          secret:
            secretName: {{ .Values.secretName }}
            # 0440: the user of the node reads it by its group
            defaultMode: 288
            items:
              - { key: join-secret, path: join-secret }
        {{- if .Values.etcd.secretName }}
        - name: etcd
          secret:
            secretName: {{ .Values.etcd.secretName }}
            defaultMode: 288
        {{- end }}
        {{- if .Values.kafka.secretName }}
        - name: kafka
          secret:
            secretName: {{ .Values.kafka.secretName }}
            defaultMode: 288
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- if .Values.storageClass }}
        storageClassName: {{ .Values.storageClass }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage }}
---
# one at a time: two of three would take the majority
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: catenary
      app.kubernetes.io/instance: {{ .Release.Name }}
{{- if .Values.networkPolicy }}
---
# Everybody may knock at the port that proves who they are. Health and metrics are for the same namespace.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: catenary
      app.kubernetes.io/instance: {{ .Release.Name }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - { port: catenary }
        {{- if .Values.kafka.enabled }}
        - { port: kafka }
        {{- end }}
        {{- if .Values.console.enabled }}
        - { port: console }
        {{- end }}
    - from:
        - podSelector: {}
      ports:
        - { port: http }
{{- end }}
{{- if .Values.console.enabled }}
---
# Any node can serve the page, and connects it to all others.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-console
  labels:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  selector:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: {{ .Release.Name }}
  ports:
    - { name: http, port: 8080, targetPort: console }
{{- end }}
{{- if .Values.console.host }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ .Release.Name }}-console
  labels:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  {{- if .Values.console.ingressClassName }}
  ingressClassName: {{ .Values.console.ingressClassName }}
  {{- end }}
  {{- if .Values.console.tlsSecretName }}
  tls:
    - { hosts: [{{ .Values.console.host }}], secretName: {{ .Values.console.tlsSecretName }} }
  {{- end }}
  rules:
    - host: {{ .Values.console.host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ .Release.Name }}-console
                port: { name: http }
{{- end }}

# A cluster of three nodes. First a secret, which no node can do without (docs/operations.md):
#
#   kubectl create secret generic catenary \
#     --from-literal=join-secret=$(openssl rand -hex 32) --from-literal=operator=$(catenary key new catenary-operator.key)
#   kubectl create secret tls catenary-kafka --cert=kafka.pem --key=kafka.key
#   kubectl apply -f catenary-kafka.yaml
#
# Made from the chart in deploy/helm, which has values for what may differ.
apiVersion: v1
kind: Service
metadata:
  name: catenary
  labels:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: catenary
spec:
  clusterIP: None
  # nodes find one another before they are ready
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: catenary
  ports:
    # its name is what nodes ask DNS for
    - { name: catenary, port: 4001, targetPort: catenary }
    - { name: http, port: 9464, targetPort: http }
    - { name: kafka, port: 9092, targetPort: kafka }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: catenary
  labels:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: catenary
spec:
  serviceName: catenary
  replicas: 3
  # the first start needs the founders together, three at most
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  # a pod counts as updated once it has been ready for so long
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: catenary
      app.kubernetes.io/instance: catenary
  template:
    metadata:
      labels:
        app.kubernetes.io/name: catenary
        app.kubernetes.io/instance: catenary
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
                    app.kubernetes.io/instance: catenary
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: catenary
              app.kubernetes.io/instance: catenary
      containers:
        - name: catenary
          image: catenary:0.1.0
          args:
            - node
            - --data=/data/node
            # of IPv4 and IPv6, as far as the pod has them
            - --listen=/ip4/0.0.0.0/tcp/4001
            - --listen=/ip6/::/tcp/4001
            - --http=*:9464
            - --kafka=0.0.0.0:9092=$(POD_NAME).catenary.$(NAMESPACE).svc.cluster.local:9092
            - --kafka-cert=/kafka/tls.crt
            - --kafka-key=/kafka/tls.key
            # volumes are mounted before a pod starts: an empty one is new
            - --new-directory
            - --expect=3
            - --operator=$(OPERATOR)
            - --join-secret=/secret/join-secret
            - --bootstrap=dns:catenary.$(NAMESPACE).svc.cluster.local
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
            # what fails together
            - name: ZONE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: OPERATOR
              valueFrom:
                secretKeyRef:
                  name: catenary
                  key: operator
          ports:
            - { name: catenary, containerPort: 4001 }
            - { name: http, containerPort: 9464 }
            - { name: kafka, containerPort: 9092 }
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
            requests:
              cpu: 500m
              memory: 1Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secret, mountPath: /secret, readOnly: true }
            - { name: kafka, mountPath: /kafka, readOnly: true }
      volumes:
        - name: secret
          secret:
            secretName: catenary
            # 0440: the user of the node reads it by its group
            defaultMode: 288
            items:
              - { key: join-secret, path: join-secret }
        - name: kafka
          secret:
            secretName: catenary-kafka
            defaultMode: 288
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
---
# one at a time: two of three would take the majority
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: catenary
  labels:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: catenary
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: catenary
      app.kubernetes.io/instance: catenary
---
# Everybody may knock at the port that proves who they are. Health and metrics are for the same namespace.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: catenary
  labels:
    app.kubernetes.io/name: catenary
    app.kubernetes.io/instance: catenary
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: catenary
      app.kubernetes.io/instance: catenary
  policyTypes: [Ingress]
  ingress:
    - ports:
        - { port: catenary }
        - { port: kafka }
    - from:
        - podSelector: {}
      ports:
        - { port: http }

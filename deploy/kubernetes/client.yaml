# A pod with the command line: kubectl exec deploy/catenary-client -- catenary node list
#
#   kubectl create secret generic catenary-client --from-file=key=catenary-operator.key
#   kubectl apply -f client.yaml
#
# This file is generated from the chart in deploy/helm, which has values for everything that may differ.
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: catenary-client
  labels:
    app.kubernetes.io/name: catenary-client
    app.kubernetes.io/instance: catenary
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: catenary-client
      app.kubernetes.io/instance: catenary
  template:
    metadata:
      labels:
        app.kubernetes.io/name: catenary-client
        app.kubernetes.io/instance: catenary
    spec:
      # As a container's first process, `sleep` ignores SIGTERM.
      terminationGracePeriodSeconds: 1
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: client
          command: [sh, -c, "install -m 600 /secret/key /private/key && exec sleep infinity"]
          image: catenary:0.5.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 1Gi }
          workingDir: /tmp
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - { name: CATENARY_PEERS, value: "catenary.$(NAMESPACE).svc.cluster.local:4001" }
            - { name: CATENARY_KEY, value: /private/key }
            - { name: HOME, value: /tmp }
          volumeMounts:
            - { name: secret, mountPath: /secret, readOnly: true }
            - { name: private, mountPath: /private }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: secret
          secret:
            secretName: catenary-client
            defaultMode: 288 # 0440
            items:
              - { key: key, path: key }
        - { name: private, emptyDir: { medium: Memory, sizeLimit: 1Mi } }
        - { name: tmp, emptyDir: {} }

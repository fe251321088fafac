apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test
  labels:
    {{- include "catenary.toolLabels" (dict "tool" "test" "Release" .Release) | nindent 4 }}
  annotations:
    helm.sh/hook: test
spec:
  restartPolicy: Never
  {{- include "catenary.pod" . | nindent 2 }}
  containers:
    {{- include "catenary.checkContainer" . | nindent 4 }}
{{- if .Values.client.enabled }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test-append
  labels:
    {{- include "catenary.toolLabels" (dict "tool" "test" "Release" .Release) | nindent 4 }}
  annotations:
    helm.sh/hook: test
spec:
  restartPolicy: Never
  {{- include "catenary.pod" . | nindent 2 }}
  containers:
    - name: append
      command:
        - sh
        - -ec
        # Kubernetes turns $$ into $.
        - |
          {{ include "catenary.copyKey" . }}
          stream=helm-test-$$(date +%s)
          catenary stream create "$stream" --replication {{ .Values.replicas | min 3 }}
          trap 'catenary stream remove "$stream"' EXIT
          echo hello | catenary append "$stream" --ack all
          test "$$(catenary read "$stream")" = hello
      {{- include "catenary.clientContainer" . | nindent 6 }}
  volumes:
    {{- include "catenary.clientVolumes" .Values.client.secretName | nindent 4 }}
{{- end }}

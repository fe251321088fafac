{{- if .Values.networkPolicy.enabled -}}
# The ports for clients are open to everyone, because clients authenticate. Health checks and metrics are not.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "catenary.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "catenary.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - { port: catenary }
        {{- if .Values.kafka.enabled }}
        - { port: kafka }
        {{- end }}
        {{- if .Values.external.kafka }}
        - { port: kafka-external }
        {{- end }}
        {{- if .Values.console.enabled }}
        - { port: console }
        {{- end }}
    - from:
        - podSelector: {}
        {{- with .Values.networkPolicy.metricsFrom }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - { port: http }
{{- end }}

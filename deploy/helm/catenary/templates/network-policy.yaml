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
        # The ranges cover all possible cells, because surplus cells need their ports until they have drained.
        - { port: 4002, endPort: 4016 }
        {{- if .Values.kafka.enabled }}
        - { port: kafka }
        - { port: 9093, endPort: 9107 }
        {{- end }}
        {{- if .Values.external.kafka }}
        - { port: kafka-external }
        - { port: 9195, endPort: 9209 }
        {{- end }}
        {{- if .Values.httpApi.enabled }}
        - { port: http-api }
        - { port: 4438, endPort: 4452 }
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

{{- if .Values.podMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- merge (include "catenary.labels" . | fromYaml) .Values.podMonitor.labels | toYaml | nindent 4 }}
spec:
  # The alerts and the dashboard expect the job "catenary".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "catenary.labels" . | nindent 6 }}
  podMetricsEndpoints:
    - { port: http, path: /metrics, interval: {{ .Values.podMonitor.interval }} }
{{- end }}

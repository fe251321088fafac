{{- if .Values.client.enabled }}
{{- $labels := include "catenary.toolLabels" (dict "tool" "client" "Release" .Release) -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-client
  labels:
    {{- $labels | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- $labels | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $labels | nindent 8 }}
    spec:
      # As a container's first process, `sleep` ignores SIGTERM.
      terminationGracePeriodSeconds: 1
      {{- include "catenary.pod" . | nindent 6 }}
      containers:
        - name: client
          command: [sh, -c, "{{ include "catenary.copyKey" . }} && exec sleep infinity"]
          {{- include "catenary.clientContainer" . | nindent 10 }}
      volumes:
        {{- include "catenary.clientVolumes" . | nindent 8 }}
{{- end }}

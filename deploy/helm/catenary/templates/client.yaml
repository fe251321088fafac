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
            {{- if .Values.restore.enabled }}
            - { name: backup, mountPath: /backup }
            - { name: join, mountPath: /join, readOnly: true }
            {{- end }}
      volumes:
        {{- include "catenary.clientVolumes" .Values.client.secretName | nindent 8 }}
        {{- if .Values.restore.enabled }}
        {{- include "catenary.backupVolume" . | nindent 8 }}
        - name: join
          secret:
            secretName: {{ .Values.secretName }}
            defaultMode: 288 # 0440
            items:
              - { key: join-secret, path: join-secret }
        {{- end }}
{{- end }}

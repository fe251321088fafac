{{- if .Values.backup.enabled }}
{{- $labels := include "catenary.toolLabels" (dict "tool" "backup" "Release" .Release) -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  # The name of a CronJob has at most 52 characters.
  name: {{ .Release.Name | trunc 45 | trimSuffix "-" }}-backup
  labels:
    {{- $labels | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  # The client pod has the volume during a restore.
  suspend: {{ .Values.restore.enabled }}
  # One process at a time writes to a backup.
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # An interrupted backup continues where it stopped.
      backoffLimit: 2
      template:
        metadata:
          labels:
            {{- $labels | nindent 12 }}
        spec:
          restartPolicy: Never
          {{- include "catenary.pod" . | nindent 10 }}
          containers:
            - name: backup
              terminationMessagePolicy: FallbackToLogsOnError
              command: [sh, -c, '{{ include "catenary.copyKey" . }} && exec catenary "$@"', sh]
              args:
                - backup
                - /backup/catenary
                {{- range .Values.backup.extraArgs }}
                - {{ . | quote }}
                {{- end }}
              {{- include "catenary.clientContainer" . | nindent 14 }}
                - { name: backup, mountPath: /backup }
          volumes:
            {{- include "catenary.clientVolumes" .Values.backup.secretName | nindent 12 }}
            {{- include "catenary.backupVolume" . | nindent 12 }}
{{- end }}

{{- if .Values.upgradeCheck.enabled }}
{{- $labels := include "catenary.toolLabels" (dict "tool" "upgrade-check" "Release" .Release) -}}
# Kubernetes continues a rollout while a pod with a lower number is unready, and drops pods without asking.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-upgrade-check
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    # A failed job is kept for its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        {{- $labels | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "catenary.pod" . | nindent 6 }}
      containers:
        {{- include "catenary.checkContainer" . | nindent 8 }}
{{- end }}

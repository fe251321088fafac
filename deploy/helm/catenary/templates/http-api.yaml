{{- if .Values.httpApi.enabled }}
# Every node answers for every stream, so this Service may send a request to any ready pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-http
  labels:
    {{- include "catenary.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "catenary.labels" . | nindent 4 }}
  ports:
    - { name: http-api, port: 4437, targetPort: http-api }
{{- end }}

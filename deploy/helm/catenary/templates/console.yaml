{{- if .Values.console.enabled -}}
# Any node can serve the page, and connects it to all others.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-console
  labels:
    {{- include "catenary.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "catenary.labels" . | nindent 4 }}
  ports:
    - { name: http, port: 8080, targetPort: console }
{{- end }}
{{- if .Values.console.host }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ .Release.Name }}-console
  labels:
    {{- include "catenary.labels" . | nindent 4 }}
spec:
  {{- with .Values.console.ingressClassName }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- if .Values.console.tlsSecretName }}
  tls:
    - { hosts: [{{ .Values.console.host }}], secretName: {{ .Values.console.tlsSecretName }} }
  {{- end }}
  rules:
    - host: {{ .Values.console.host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ .Release.Name }}-console
                port: { name: http }
{{- end }}

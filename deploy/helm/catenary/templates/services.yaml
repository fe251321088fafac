apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "catenary.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "catenary.labels" . | nindent 4 }}
  ports:
    # Nodes look up the SRV records of this port's name.
    - { name: catenary, port: 4001, targetPort: catenary }
    - { name: http, port: 9464, targetPort: http }
    {{- if .Values.kafka.enabled }}
    - { name: kafka, port: 9092, targetPort: kafka }
    {{- end }}
{{- $external := .Values.external }}
{{- if or $external.kafka $external.native }}
{{- range $number := until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" $.Release.Name $number }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-external
  labels:
    {{- include "catenary.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations:
    {{- toYaml . | replace "$(POD_NAME)" $pod | nindent 4 }}
  {{- end }}
spec:
  type: {{ $external.type }}
  externalTrafficPolicy: {{ $external.trafficPolicy }}
  publishNotReadyAddresses: true
  selector:
    {{- include "catenary.labels" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    {{- range $cell := until (int $external.portsPerPod) }}
    {{- $isFirst := eq $cell 0 }}
    {{- $suffix := ternary "" (printf "-%d" $cell) $isFirst }}
    {{- $offset := add $cell (mul $number $external.portsPerPod) }}
    {{- if $external.native }}
    - name: catenary{{ $suffix }}
      port: {{ add 4001 $cell }}
      targetPort: {{ ternary "catenary" (add 4001 $cell) $isFirst }}
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNativePort $offset }}
      {{- end }}
    {{- end }}
    {{- if $external.kafka }}
    - name: kafka{{ $suffix }}
      port: {{ add 9094 $cell }}
      targetPort: {{ ternary "kafka-external" (add 9194 $cell) $isFirst }}
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstKafkaPort $offset }}
      {{- end }}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}

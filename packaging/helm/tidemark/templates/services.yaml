# Gives each pod its name, also before it is ready: it becomes ready only by talking to the others.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tidemark.name" . }}-nodes
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "tidemark.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092}
    - {name: controller, port: 9093}
    - {name: internal, port: 9094}
    - {name: admin, port: 9644}
    {{- with include "tidemark.registryPort" . }}
    - {name: registry, port: {{ . }}}
    {{- end }}
---
# For bootstrap.servers of clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tidemark.name" . }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ (.Values.service).type | default "ClusterIP" }}
  selector: {{- include "tidemark.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092}
    {{- with include "tidemark.registryPort" . }}
    - {name: registry, port: {{ . }}}
    {{- end }}
{{- if (.Values.external).host }}
{{- $type := .Values.external.type | default "NodePort" }}
{{- range $id := untilStep (int (include "tidemark.firstBroker" .)) (int (add1 (include "tidemark.lastNode" .))) 1 }}
{{- $pod := include "tidemark.podName" (list $ $id) }}
{{- $port := include "tidemark.externalPort" (list $ $id) }}
---
# Leads clients outside to one broker.
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-external
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
  {{- with $.Values.external.annotations }}
  annotations: {{ toJson . | replace "{id}" (toString $id) }}
  {{- end }}
spec:
  type: {{ $type }}
  publishNotReadyAddresses: true
  selector:
    {{- include "tidemark.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: external, port: {{ $port }}, targetPort: 9095{{ if eq $type "NodePort" }}, nodePort: {{ $port }}{{ end }}}
{{- end }}
{{- end }}

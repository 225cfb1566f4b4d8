{{- if (.Values.networkPolicy).enabled }}
# The ports between nodes are only for the pods of this release. What the pods may reach is not limited.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "tidemark.name" . }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "tidemark.own" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "tidemark.own" . | nindent 14 }}
    - ports: [{port: 9092}{{ with include "tidemark.registryPort" . }}, {port: {{ . }}}{{ end }}]
      {{- with .Values.networkPolicy.clients }}
      from: {{ toJson . }}
      {{- end }}
    - ports: [{port: 9644}, {port: 9308}]
      {{- with .Values.networkPolicy.monitors }}
      from: {{ toJson . }}
      {{- end }}
    {{- if (.Values.external).host }}
    - ports: [{port: 9095}]
    {{- end }}
{{- end }}

# The image has no shell that could work out a node's settings, so each pod has a file of its own.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tidemark.name" . }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
data:
  {{- range untilStep 1 (int (add1 .Values.replicas)) 1 }}
  {{ include "tidemark.name" $ }}-{{ . }}.properties: |
    {{- include "tidemark.server" (list $ .) | nindent 4 }}
  {{- end }}
  # For commands inside a pod. They use the listener for nodes, and have the rights of a node.
  client.properties: |
    {{- $seeds := list }}
    {{- range untilStep 1 (int (add1 (include "tidemark.voters" .))) 1 }}
    {{- $seeds = append $seeds (printf "%s-%d.%s:9094" (include "tidemark.name" $) . (include "tidemark.domain" $)) }}
    {{- end }}
    bootstrap.servers={{ join "," $seeds }}
    {{- if include "tidemark.secured" . }}
    security.protocol=SSL
    {{- include "tidemark.stores" (list $ 1) | nindent 4 }}
    {{- end }}

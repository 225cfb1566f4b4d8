# The image has no shell that could work out a node's settings, so each pod has a file of its own. The first twelve pods
# of a StatefulSet carry theirs. These are for the others, and for pods that an older chart has made.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tidemark.name" . }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
data:
  {{- range untilStep 1 (int (add1 (include "tidemark.lastNode" .))) 1 }}
  {{ include "tidemark.podName" (list $ .) }}.properties: |
    {{- include "tidemark.server" (list $ .) | nindent 4 }}
  {{- end }}
  client.properties: |
    {{- include "tidemark.client" . | nindent 4 }}

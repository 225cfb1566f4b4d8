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
spec:
  selector: {{- include "tidemark.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092}
    {{- with include "tidemark.registryPort" . }}
    - {name: registry, port: {{ . }}}
    {{- end }}

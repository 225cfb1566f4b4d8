{{- if (.Values.exporter).enabled }}
# Serves the metrics of consumer groups.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "tidemark.name" . }}-exporter
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "tidemark.own" . | nindent 6 }}
      app.kubernetes.io/component: exporter
  template:
    metadata:
      labels: {{- include "tidemark.podLabels" (list $ "exporter") | nindent 8 }}
      annotations: {{- include "tidemark.fileAnnotations" (list $ list) | indent 8 }}
    spec:
      {{- include "tidemark.pod" . | nindent 6 }}
      {{- if not (include "tidemark.createsAccount" .) }}
      serviceAccountName: {{ include "tidemark.account" . }}
      {{- end }}
      volumes: {{- include "tidemark.configVolume" (dict "root" $ "ids" list) | nindent 8 }}
      containers:
        - name: exporter
          args: [exporter, --listen, "0.0.0.0:9308", --command-config, /etc/tidemark/client.properties{{ range .Values.exporter.flags }}, {{ quote . }}{{ end }}]
          {{- include "tidemark.container" . | nindent 10 }}
          resources: {{ .Values.exporter.resources | default dict | toJson }}
          ports:
            - {name: metrics, containerPort: 9308}
          readinessProbe:
            tcpSocket: {port: 9308}
          volumeMounts:
            - {name: config, mountPath: /etc/tidemark, readOnly: true}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tidemark.name" . }}-exporter
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "tidemark.own" . | nindent 4 }}
    app.kubernetes.io/component: exporter
  ports:
    - {name: metrics, port: 9308}
{{- end }}

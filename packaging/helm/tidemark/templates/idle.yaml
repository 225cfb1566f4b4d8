{{- range $id := .Values.idle | default list | uniq }}
{{- $id = int $id }}
{{- $pod := include "tidemark.podName" (list $ $id) }}
---
# Has the volume and the settings of a stopped node, for kubectl exec.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "tidemark.name" $ }}-idle-{{ $id }}
  labels: {{- include "tidemark.podLabels" (list $ "idle") | nindent 4 }}
  annotations: {{- include "tidemark.fileAnnotations" (list $ (list $id)) | indent 4 }}
spec:
  {{- include "tidemark.pod" $ | nindent 2 }}
  serviceAccountName: {{ include "tidemark.account" $ }}
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: data-{{ $pod }}}}
    {{- include "tidemark.configVolume" (dict "root" $ "ids" (list $id)) | nindent 4 }}
    {{- range $.Values.volumes }}
    - {{ toJson . }}
    {{- end }}
  containers:
    - name: tidemark
      args: [server, --idle]
      {{- include "tidemark.node" $ | nindent 6 }}
      {{- include "tidemark.smallResources" $ | nindent 6 }}
{{- end }}
{{- if .Values.idle }}
{{- range $id := untilStep 2 (int (add1 (include "tidemark.lastNode" .))) 1 }}
---
# A stopped node has no pod, and so no name in DNS. This name tells the hook may-shrink that the node exists.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tidemark.name" $ }}-stopped-{{ $id }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
spec:
  ports: [{port: 9092}]
{{- end }}
{{- end }}

{{/* What the pods of the nodes and of the hook share. */}}
{{- define "tidemark.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
volumes:
  - name: config
    projected:
      defaultMode: 0440
      sources:
        - configMap:
            name: {{ include "tidemark.name" . }}
        {{- if include "tidemark.secured" . }}
        - secret:
            name: {{ .Values.security.secret | default (printf "%s-tls" (include "tidemark.name" .)) | quote }}
        {{- end }}
  {{- range .Values.volumes }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{- define "tidemark.container" -}}
image: {{ required "image is required: build packaging/Dockerfile, push it, and add --set image=NAME:TAG" .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
resources: {{ toJson .Values.resources }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* The part of a container that makes it one node. */}}
{{- define "tidemark.node" -}}
{{ include "tidemark.container" . }}
env:
  - name: POD_NAME
    valueFrom:
      fieldRef:
        fieldPath: metadata.name
  # Kubernetes copies this label from the machine, by default from version 1.35 on. Without it there is no rack.
  - name: TIDEMARK_BROKER_RACK
    valueFrom:
      fieldRef:
        fieldPath: metadata.labels['topology.kubernetes.io/zone']
  {{- range .Values.env }}
  - {{ toJson . }}
  {{- end }}
volumeMounts:
  - name: data
    mountPath: /data
  - name: config
    mountPath: /etc/tidemark
    readOnly: true
  {{- range .Values.volumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

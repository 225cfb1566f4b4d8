{{/* The name of the release is that of the StatefulSet, and so part of each node's address. */}}
{{- define "tidemark.name" -}}
{{- if gt (len .Release.Name) 45 }}{{ fail "the name of the release may have 45 characters" }}{{ end -}}
{{ .Release.Name }}
{{- end }}

{{/* The domain of the pods. Nodes reach each other only by these names: a service without endpoints refuses
connections, which a node takes for the death of its peer. */}}
{{- define "tidemark.domain" -}}
{{ include "tidemark.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "tidemark.service" -}}
{{ include "tidemark.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The port of the schema registry, or nothing. After an upgrade with --reuse-values, the value may be missing. */}}
{{- define "tidemark.registryPort" -}}
{{ regexFind "[0-9]+$" (.Values.schemaRegistryListener | default "none") }}
{{- end }}

{{/* "true" if the chart creates the service account, or nothing. After an upgrade with --reuse-values, the values
of the account may be missing. */}}
{{- define "tidemark.createsAccount" -}}
{{ if dig "create" true (.Values.serviceAccount | default dict) }}true{{ end }}
{{- end }}

{{- define "tidemark.account" -}}
{{- $fallback := ternary (include "tidemark.name" .) "default" (eq (include "tidemark.createsAccount" .) "true") -}}
{{ (.Values.serviceAccount).name | default $fallback | quote }}
{{- end }}

{{- define "tidemark.selector" -}}
app.kubernetes.io/name: tidemark
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: node
{{- end }}

{{- define "tidemark.labels" -}}
app.kubernetes.io/name: tidemark
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

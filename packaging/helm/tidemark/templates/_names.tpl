{{/* After an upgrade with --reuse-values, all values are missing that the first chart did not have. */}}

{{/* The name of the StatefulSet, and so part of each node's address. */}}
{{- define "tidemark.name" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name -}}
{{- if gt (len $name) 45 }}{{ fail "the name of the release, or fullnameOverride, may have 45 characters" }}{{ end -}}
{{- if and (.Values.controllers).count (gt (len $name) 41) }}{{ fail "with separate controllers, the name of the release, or fullnameOverride, may have 41 characters" }}{{ end -}}
{{ $name }}
{{- end }}

{{/* The domain of the pods. Nodes reach each other only by these names: a service without endpoints refuses
connections, which a node takes for the death of its peer. */}}
{{- define "tidemark.domain" -}}
{{ include "tidemark.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The number of nodes that are only controllers. */}}
{{- define "tidemark.controllers" }}{{ int (.Values.controllers).count }}{{ end }}

{{/* The ids of the brokers follow those of separate controllers. */}}
{{- define "tidemark.firstBroker" }}{{ add1 (include "tidemark.controllers" .) }}{{ end }}
{{- define "tidemark.lastNode" }}{{ add .Values.replicas (include "tidemark.controllers" .) }}{{ end }}

{{/* The name of a node's pod, and its host name. Both take (list $ ID). */}}
{{- define "tidemark.podName" -}}
{{- $separate := le (int (last .)) (int (include "tidemark.controllers" (first .))) -}}
{{ include "tidemark.name" (first .) }}{{ if $separate }}-controller{{ end }}-{{ last . }}
{{- end }}

{{- define "tidemark.host" -}}
{{- $separate := le (int (last .)) (int (include "tidemark.controllers" (first .))) -}}
{{ include "tidemark.podName" . }}.{{ include (ternary "tidemark.controllerDomain" "tidemark.domain" $separate) (first .) }}
{{- end }}

{{- define "tidemark.controllerDomain" -}}
{{ include "tidemark.name" . }}-controllers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "tidemark.service" -}}
{{ include "tidemark.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The port of the schema registry, or nothing. */}}
{{- define "tidemark.registryPort" -}}
{{ regexFind "[0-9]+$" (.Values.schemaRegistryListener | default "none") }}
{{- end }}

{{/* "true" if the chart creates the service account, or nothing. */}}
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

{{- define "tidemark.controllerSelector" -}}
app.kubernetes.io/name: tidemark
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: controller
{{- end }}

{{/* Selects all pods of the release. */}}
{{- define "tidemark.own" -}}
app.kubernetes.io/name: tidemark
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "tidemark.labels" -}}
{{- $own := dict "app.kubernetes.io/managed-by" .Release.Service "app.kubernetes.io/version" .Chart.AppVersion -}}
{{ merge (include "tidemark.own" . | fromYaml) $own (.Values.commonLabels | default dict) | toYaml }}
{{- end }}

{{/* The labels of a pod. They lack the version, so that a new chart alone restarts nothing. It takes (list $ COMPONENT). */}}
{{- define "tidemark.podLabels" -}}
{{- $ := first . -}}
{{- $own := set (include "tidemark.own" $ | fromYaml) "app.kubernetes.io/component" (last .) -}}
{{ merge $own ($.Values.podLabels | default dict) ($.Values.commonLabels | default dict) | toYaml }}
{{- end }}

{{/* The ConfigMap that never changes, and its only key. See layout.yaml. */}}
{{- define "tidemark.layout" }}{{ .Release.Name }}-{{ .Chart.Name | lower }}-layout{{ end }}
{{- define "tidemark.layoutKey" }}{{ include "tidemark.name" . }}.controllers-{{ include "tidemark.controllers" . }}{{ end }}

{{/* The host and the port under which clients outside reach a broker. Both take (list $ ID). */}}
{{- define "tidemark.externalHost" }}{{ (first .).Values.external.host | replace "{id}" (toString (last .)) }}{{ end }}
{{- define "tidemark.externalPort" }}{{ add ((first .).Values.external.portBase | default 31000) (last .) }}{{ end }}

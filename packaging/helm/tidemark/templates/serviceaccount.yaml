{{- if include "tidemark.createsAccount" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "tidemark.account" . }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
  {{- with (.Values.serviceAccount).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- else if (.Values.serviceAccount).annotations }}
{{- fail "serviceAccount.annotations needs serviceAccount.create; annotate an existing account with kubectl" }}
{{- end }}

{{- $apply := include "tidemark.apply" . | default "{}" | fromJson }}
{{- if $apply }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tidemark.name" . }}-apply
  labels: {{- include "tidemark.labels" . | nindent 4 }}
data:
  cluster.json: {{ toJson $apply.file }}
---
# Applies the topics, users, ACLs and quotas of the values.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "tidemark.name" . }}-apply
  labels: {{- include "tidemark.labels" . | nindent 4 }}
  annotations:
    # Not after a rollback, in which a refusal would leave the release pending, and prune would remove the newer users.
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # The nodes may still be starting, or have the old settings. A retry cannot fix a wrong file or a refusal, and would
  # overwrite a change that somebody made during the run.
  backoffLimit: 6
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {containerName: check-apply, operator: In, values: [1]}}
      - {action: FailJob, onExitCodes: {operator: In, values: [2, 4]}}
  template:
    metadata:
      labels: {{- include "tidemark.podLabels" (list $ "apply") | nindent 8 }}
      annotations: {{- include "tidemark.fileAnnotations" (list $ list) | indent 8 }}
    spec:
      restartPolicy: Never
      {{- include "tidemark.pod" . | nindent 6 }}
      serviceAccountName: {{ include "tidemark.account" . }}
      volumes:
        {{- include "tidemark.configVolume" (dict "root" $ "ids" list) | nindent 8 }}
        - name: tidemark-apply
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: {{ include "tidemark.name" . }}-apply}
              {{- range $apply.passwords }}
              - secret: {{ toJson . }}
              {{- end }}
      initContainers: {{- include "tidemark.checkApply" . | nindent 8 }}
      containers:
        - name: apply
          args: [apply, /apply/cluster.json, --yes, {{ if .Values.apply.prune }}--prune, {{ end }}--command-config, /etc/tidemark/client.properties, --timeout, 1m]
          {{- include "tidemark.container" . | nindent 10 }}
          {{- include "tidemark.smallResources" . | nindent 10 }}
          volumeMounts:
            - {name: config, mountPath: /etc/tidemark, readOnly: true}
            - {name: tidemark-apply, mountPath: /apply, readOnly: true}
{{- end }}

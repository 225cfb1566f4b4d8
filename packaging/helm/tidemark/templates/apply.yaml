{{- $apply := .Values.apply | default dict }}
{{- $file := pick $apply "topics" "acls" "quotas" }}
{{- $users := dict }}
{{- $passwords := list }}
{{- range $user, $password := $apply.users }}
{{- $_ := set $users $user dict }}
{{- if ($password).secret }}
{{- $path := printf "password-%d" (len $passwords) }}
{{- $_ := set $users $user (dict "passwordFile" $path) }}
{{- $passwords = append $passwords (dict "name" $password.secret "items" (list (dict "key" ($password.key | default "password") "path" $path))) }}
{{- end }}
{{- end }}
{{- $_ := set $file "users" $users }}

{{- /* An idle cluster does not answer, and one that is being restored may not for hours. */}}
{{- if and (compact (values $file)) (not .Values.idle) (not (.Values.restore).from) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tidemark.name" . }}-apply
  labels: {{- include "tidemark.labels" . | nindent 4 }}
data:
  cluster.json: {{ toJson $file | toJson }}
---
# Makes the topics, users, ACLs and quotas as the values say.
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
  # The nodes may still be starting. Only a refusal is final.
  backoffLimit: 6
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {operator: In, values: [4]}}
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
        - name: apply
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: {{ include "tidemark.name" . }}-apply}
              {{- range $passwords }}
              - secret: {{ toJson . }}
              {{- end }}
      containers:
        - name: apply
          args: [apply, /apply/cluster.json, --yes, {{ if $apply.prune }}--prune, {{ end }}--command-config, /etc/tidemark/client.properties, --timeout, 1m]
          {{- include "tidemark.container" . | nindent 10 }}
          {{- include "tidemark.smallResources" . | nindent 10 }}
          volumeMounts:
            - {name: config, mountPath: /etc/tidemark, readOnly: true}
            - {name: apply, mountPath: /apply, readOnly: true}
{{- end }}

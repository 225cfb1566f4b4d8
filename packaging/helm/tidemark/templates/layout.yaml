# With another name, or another controllers.count, the pods would get new volumes and found an empty cluster. Kubernetes
# refuses to change this object, and no node's pod starts without its key. That holds however the chart is applied.
# Like the volumes, it outlives the release.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tidemark.layout" . }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
  annotations:
    argocd.argoproj.io/sync-wave: "-1" # so that the refusal comes before any pod is deleted
    argocd.argoproj.io/sync-options: Delete=false
    helm.sh/resource-policy: keep
    tidemark.io/retention: {{ include "tidemark.retention" . | quote }} # for an installation over these volumes
immutable: true
data:
  {{ include "tidemark.layoutKey" . }}: The name and controllers.count of this cluster cannot change. Delete this object only with the volumes.

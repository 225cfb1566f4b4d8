{{- with .Values.security.issuerRef }}
{{- $hosts := list }}
{{- range untilStep (int (include "tidemark.firstBroker" $)) (int (add1 (include "tidemark.lastNode" $))) 1 }}
{{- $hosts = append $hosts (regexReplaceAll ":[0-9]+$" (replace "{id}" (toString .) $.Values.clientAddress) "") }}
{{- if ($.Values.external).host }}{{ $hosts = append $hosts (include "tidemark.externalHost" (list $ .)) }}{{ end }}
{{- end }}
{{- $hosts = compact $hosts | uniq }}
{{- $address := "^[0-9.]+$" }}
# One certificate for all nodes. They read a renewed one without a restart.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "tidemark.name" $ }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
spec:
  secretName: {{ include "tidemark.name" $ }}-tls
  issuerRef: {{ toJson . }}
  commonName: tidemark-node
  dnsNames:
    - "*.{{ include "tidemark.domain" $ }}"
    {{- if int (include "tidemark.controllers" $) }}
    - "*.{{ include "tidemark.controllerDomain" $ }}"
    {{- end }}
    - {{ include "tidemark.service" $ }}
    - {{ include "tidemark.name" $ }}.{{ $.Release.Namespace }}.svc
    - {{ include "tidemark.name" $ }}.{{ $.Release.Namespace }}
    - {{ include "tidemark.name" $ | quote }}
    - {{ include "tidemark.domain" $ }}
    {{- range $hosts }}
    {{- if not (regexMatch $address .) }}
    - {{ quote . }}
    {{- end }}
    {{- end }}
  {{- $addresses := list }}
  {{- range $hosts }}{{ if regexMatch $address . }}{{ $addresses = append $addresses . }}{{ end }}{{ end }}
  {{- with $addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  usages: [digital signature, server auth, client auth]
  privateKey:
    algorithm: ECDSA
    encoding: PKCS8
  additionalOutputFormats:
    - type: CombinedPEM
{{- end }}

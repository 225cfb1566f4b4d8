{{/* The hook that checks the settings runs before the release has created anything, so it must start without the secrets,
ConfigMaps and claims that come with the release. This returns env and volumes for it, as JSON. Its references are
optional, its other volumes are empty, and a variable tells the check which of them it may miss. It takes (list $ IDS). */}}
{{- define "tidemark.early" -}}
{{- $ := first . -}}
{{- $mayLack := list -}}
{{- if include "tidemark.secured" $ -}}
{{- range last . }}{{ $mayLack = concat $mayLack (regexFindAll "/etc/tidemark/.*" (include "tidemark.stores" (list $ .)) -1) }}{{ end -}}
{{- end -}}
{{- range $.Values.volumeMounts }}{{ $mayLack = append $mayLack .mountPath }}{{ end -}}

{{- $env := deepCopy ($.Values.env | default list) -}}
{{- range $env -}}
{{- $reference := (.valueFrom).secretKeyRef | default (.valueFrom).configMapKeyRef -}}
{{- if and $reference (not $reference.optional) -}}
{{- $_ := set $reference "optional" true -}}
{{- $mayLack = append $mayLack .name -}}
{{- end -}}
{{- end -}}
{{- $env = append $env (dict "name" "SERVER_CHECK_MAY_LACK" "value" (uniq $mayLack | join ":")) -}}

{{- $volumes := list -}}
{{- range deepCopy ($.Values.volumes | default list) -}}
{{- range (.projected).sources | default (list .) -}}
{{- with .secret | default .configMap }}{{ $_ := set . "optional" true }}{{ end -}}
{{- end -}}
{{- $volumes = append $volumes (empty (or .secret .configMap .projected) | ternary (dict "name" .name "emptyDir" dict) .) -}}
{{- end -}}
{{- dict "env" $env "volumes" $volumes | toJson -}}
{{- end }}

{{/* The hook that checks the settings runs before the release has created anything, so it must start without the secrets,
ConfigMaps and claims that come with the release. This returns env and volumes for it, as JSON. Its references are
optional if they may still come, and its other volumes are empty. A variable tells the check what it may miss. It takes
(list $ IDS MAY-COME). */}}
{{- define "tidemark.early" -}}
{{- $ := first . -}}
{{- $mayCome := last . -}}
{{- $mayLack := list -}}
{{- if or $.Values.security.issuerRef (and $mayCome $.Values.security.secret) -}}
{{- range index . 1 }}{{ $mayLack = concat $mayLack (regexFindAll "/etc/tidemark/.*" (include "tidemark.stores" (list $ .)) -1) }}{{ end -}}
{{- end -}}
{{- range $.Values.volumeMounts }}{{ $mayLack = append $mayLack .mountPath }}{{ end -}}

{{- $env := deepCopy ($.Values.env | default list) -}}
{{- range $env -}}
{{- $reference := (.valueFrom).secretKeyRef | default (.valueFrom).configMapKeyRef -}}
{{- if and $mayCome $reference (not $reference.optional) -}}
{{- $_ := set $reference "optional" true -}}
{{- $mayLack = append $mayLack .name -}}
{{- end -}}
{{- end -}}
{{- $env = append $env (dict "name" "SERVER_CHECK_MAY_LACK" "value" (uniq $mayLack | join ":")) -}}

{{- $volumes := list -}}
{{- range deepCopy ($.Values.volumes | default list) -}}
{{- range (.projected).sources | default (list .) -}}
{{- with .secret | default .configMap }}{{ $_ := set . "optional" (or $mayCome (not (empty .optional))) }}{{ end -}}
{{- end -}}
{{- $volumes = append $volumes (empty (or .secret .configMap .projected) | ternary (dict "name" .name "emptyDir" dict) .) -}}
{{- end -}}
{{- dict "env" $env "volumes" $volumes | toJson -}}
{{- end }}

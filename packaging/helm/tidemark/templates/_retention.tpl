{{/* Helm resets every value that an upgrade leaves out. These templates find the resets that would delete data. A value
that the upgrade states is always deliberate. */}}

{{/* The names under which a row of files/retention.yaml can be set, as a JSON list. The first that is set counts. */}}
{{- define "tidemark.retentionSources" -}}
{{- $sources := list -}}
{{- range $i, $key := .keys -}}
{{- $variable := $key | upper | replace "." "_" -}}
{{- range $name := list (print "TIDEMARK_" $variable) (print "KAFKA_" $variable) (print "KAFKA_CFG_" $variable) $key -}}
{{- $sources = append $sources (dict "name" $name "factor" (index ($.factors | default (list 1)) $i)) -}}
{{- end -}}
{{- end -}}
{{- toJson $sources -}}
{{- end }}

{{/* What a broker's file and variables set of files/retention.yaml, as a JSON map. It takes (list $ PROPERTIES ENV). */}}
{{- define "tidemark.retentionIn" -}}
{{- $given := dict -}}
{{- range splitList "\n" (index . 1) -}}
{{- $line := splitn "=" 2 . -}}
{{- /* Only the cleanup policy has a meaning when it is empty. */}}
{{- if or $line._1 (eq $line._0 "log.cleanup.policy") }}{{ $_ := set $given $line._0 (trim $line._1) }}{{ end -}}
{{- end -}}
{{- range last . -}}
{{- if .valueFrom }}{{ $_ := set $given .name "(valueFrom)" }}{{ else if .value }}{{ $_ := set $given .name (toString .value | trim) }}{{ end -}}
{{- end -}}
{{- $found := dict -}}
{{- range (first .).Files.Get "files/retention.yaml" | fromYamlArray -}}
{{- range include "tidemark.retentionSources" . | fromJsonArray -}}
{{- if hasKey $given .name }}{{ $_ := set $found .name (get $given .name) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toJson $found -}}
{{- end }}

{{/* The same, for the values of this revision. */}}
{{- define "tidemark.retention" -}}
{{- include "tidemark.retentionIn" (list $ (include "tidemark.server" (list $ (int (include "tidemark.firstBroker" .)))) .Values.env) -}}
{{- end }}

{{/* The same, for the data that exists: from the installed revision, or from the layout if only the volumes are left. */}}
{{- define "tidemark.installedRetention" -}}
{{- $name := include "tidemark.name" . -}}
{{- $pod := include "tidemark.podName" (list $ (include "tidemark.firstBroker" .)) -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $file := dig "data" (print $pod ".properties") "" (lookup "v1" "ConfigMap" $.Release.Namespace $name) -}}
{{- include "tidemark.retentionIn" (list $ $file (first .spec.template.spec.containers).env) -}}
{{- else -}}
{{- $layout := lookup "v1" "ConfigMap" .Release.Namespace (include "tidemark.layout" .) -}}
{{- $hasData := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print "data-" $pod) -}}
{{- empty $hasData | ternary "{}" (dig "metadata" "annotations" "tidemark.io/retention" "{}" $layout) -}}
{{- end -}}
{{- end }}

{{/* The source of a row that counts, with its value, as JSON. The default has no name. It takes (list ROW GIVEN). */}}
{{- define "tidemark.retentionInForce" -}}
{{- $given := last . -}}
{{- $counts := dict "name" "" "factor" 1 "value" (first .).default -}}
{{- range include "tidemark.retentionSources" (first .) | fromJsonArray | reverse -}}
{{- if hasKey $given .name }}{{ $counts = set . "value" (get $given .name) }}{{ end -}}
{{- end -}}
{{- toJson $counts -}}
{{- end }}

{{/* Not empty if NEW may delete what OLD keeps. It takes (list ROW OLD NEW), the last two from retentionInForce. */}}
{{- define "tidemark.deletesMore" -}}
{{- $old := index . 1 -}}
{{- $new := last . -}}
{{- if not (regexMatch "^-?[0-9]+$" (first .).default) -}}
{{- range $new.value | lower | nospace | splitList "," | compact -}}
{{- if not (has . ($old.value | lower | nospace | splitList ",")) }}true{{ end -}}
{{- end -}}
{{- else if hasPrefix "-" $new.value -}}
{{- else if not (and (regexMatch "^[0-9]+$" $old.value) (regexMatch "^[0-9]+$" $new.value)) -}}
true
{{- else if lt (mulf $new.value $new.factor) (mulf $old.value $old.factor) -}}
true
{{- end -}}
{{- end }}

{{/* Lists the installed configs that these values leave out, and whose fallback deletes more. */}}
{{- define "tidemark.omittedRetention" -}}
{{- $before := include "tidemark.installedRetention" . | fromJson -}}
{{- $after := include "tidemark.retention" . | fromJson -}}
{{- $omitted := list -}}
{{- range $row := .Files.Get "files/retention.yaml" | fromYamlArray -}}
{{- $old := include "tidemark.retentionInForce" (list $row $before) | fromJson -}}
{{- $new := include "tidemark.retentionInForce" (list $row $after) | fromJson -}}
{{- $isStated := and $new.name (or (eq $new.name $old.name) (not (hasKey $before $new.name)) (ne $new.value (get $before $new.name))) -}}
{{- if and (not $isStated) (include "tidemark.deletesMore" (list $row $old $new)) -}}
{{- $omitted = append $omitted (printf "%s=%s (falls back to %s=%s)" $old.name $old.value ($new.name | default (first $row.keys)) $new.value) -}}
{{- end -}}
{{- end -}}
{{- join ", " $omitted -}}
{{- end }}

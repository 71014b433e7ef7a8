{{/*
Refuses the upgrades that Kubernetes would reject or never finish, and says what to do. It reads
the installed StatefulSet, so it does nothing in "helm template".
*/}}
{{- define "unio.checkUpgrade" -}}
{{- $name := include "unio.name" . }}
{{- $kubectl := print "kubectl -n " .Release.Namespace }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}

{{- $claim := (first .spec.volumeClaimTemplates).spec }}
{{- $class := $claim.storageClassName | default "" }}
{{- if ne $class ($.Values.storage.className | default "") }}
{{- fail (printf "Volumes cannot change their class. Set storage.className to %q again, or install a new release and restore a backup there." $class) }}
{{- end }}

{{- $oldSize := $claim.resources.requests.storage }}
{{- $newSize := $.Values.storage.size }}
{{- $growth := sub (include "unio.bytes" $newSize) (include "unio.bytes" $oldSize) }}
{{- if lt $growth 0 }}
{{- fail (printf "Volumes cannot shrink. Set storage.size to %s again, or install a new release and restore a backup there." $oldSize) }}
{{- else if gt $growth 0 }}
{{- $claims := list }}
{{- range until (int .spec.replicas) }}
{{- $claims = append $claims (printf "data-%s-%d" $name .) }}
{{- end }}
{{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $newSize))) }}
{{- list
  (printf "Kubernetes does not let an upgrade change storage.size from %s to %s." $oldSize $newSize)
  "Run these commands, and repeat the upgrade. The pods keep running. The storage class must allow expansion."
  (printf "  %s patch pvc %s -p '%s'" $kubectl (join " " $claims) (toJson $patch))
  (printf "  %s delete statefulset %s --cascade=orphan" $kubectl $name)
  | join "\n" | fail }}
{{- end }}

{{- $imageChanges := ne (first .spec.template.spec.containers).image (include "unio.image" $) }}
{{- if and $imageChanges (gt (int .spec.replicas) 1) (not .status.readyReplicas) }}
{{- list
  "No pod is ready, so the new image would never roll out: Kubernetes replaces one pod and waits until it is ready, which needs the others."
  "Run this command, and repeat the upgrade. The volumes and their data stay."
  (printf "  %s delete statefulset %s --cascade=foreground" $kubectl $name)
  | join "\n" | fail }}
{{- end }}

{{- end }}
{{- end }}

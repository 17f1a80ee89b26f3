{{- /* Refuses values that do not fit what Kubernetes has now. To "helm template", that is nothing. */}}
{{- $v := .Values }}
{{- $name := include "reprise.name" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $running := int (dig "spec" "replicas" 0 $set) }}
{{- $wanted := int $v.replicas }}
{{- if and $v.restore.enabled $running }}
  {{- fail "restore.enabled would stop the running cluster; restore under another name, or uninstall this release and delete its volumes" }}
{{- end }}

{{- /* Kubernetes would stop all surplus pods at once. Stopping all pods loses nothing, because their volumes stay. */}}
{{- if and $wanted (gt (sub $running $wanted) 1) }}
  {{- fail (printf "going from %d to %d replicas can stop partitions; remove one node at a time, as docs/deploy/kubernetes.md says" $running $wanted) }}
{{- end }}

{{- /* A node without a pod is still a member. Deleting its claim is the last step of a removal, so claims count members. */}}
{{- if and $wanted (or (lt $wanted $running) (not $running)) }}
  {{- $left := list }}
  {{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
    {{- $claim := .metadata.name }}
    {{- if and (regexMatch (printf "^data-%s-[0-9]+$" $name) $claim) (not .metadata.deletionTimestamp) (ge (atoi (regexFind "[0-9]+$" $claim)) (max $wanted $running)) }}
      {{- $left = append $left $claim }}
    {{- end }}
  {{- end }}
  {{- if and $running $left }}
    {{- fail (printf "going from %d to %d replicas can stop partitions, because an earlier removal is not finished: %s; run \"reprise cluster remove\" for that node, wait until the others have its replicas, and only then delete its claim" $running $wanted (join ", " $left)) }}
  {{- else if gt (len $left) 1 }}
    {{- fail (printf "starting only %d replicas can stop partitions, because more nodes have data: %s; start as many as before, or delete the claims of nodes that \"reprise cluster remove\" has removed" $wanted (join ", " $left)) }}
  {{- end }}
{{- end }}

{{- /* Kubernetes would refuse this in the middle of the upgrade. */}}
{{- range dig "spec" "volumeClaimTemplates" list $set }}
  {{- $size := .spec.resources.requests.storage }}
  {{- $class := .spec.storageClassName | default "" }}
  {{- if ne .metadata.name "data" }}
  {{- else if and $v.storage.className (ne $class $v.storage.className) }}
    {{- fail (printf "storage.className is %q, but Kubernetes cannot change the %q of the StatefulSet" $v.storage.className $class) }}
  {{- else if ne (include "reprise.quantity" $size) (include "reprise.quantity" $v.storage.size) }}
    {{- fail (printf "storage.size is %s, but Kubernetes cannot change the %s of the StatefulSet; see \"Grow the disks\" in docs/deploy/kubernetes.md" $v.storage.size $size) }}
  {{- end }}
{{- end }}

{{- define "reprise.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/* The name that resolves to all pods, ready or not. */}}
{{- define "reprise.nodesHost" -}}
{{ include "reprise.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "reprise.instanceLabels" -}}
app.kubernetes.io/name: reprise
app.kubernetes.io/instance: {{ include "reprise.name" . | quote }}
{{- end }}

{{- define "reprise.labels" -}}
{{ include "reprise.instanceLabels" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- with (.Values.common).labels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The component keeps the pods of jobs out of the Services and of the disruption budget. */}}
{{- define "reprise.nodeLabels" -}}
{{ include "reprise.instanceLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "reprise.memoryMiB" -}}
{{ mul (regexFind "^[0-9]+" .Values.memory) (ternary 1024 1 (hasSuffix "Gi" .Values.memory)) }}
{{- end }}

{{/* The number that a quantity of Kubernetes stands for. */}}
{{- define "reprise.quantity" -}}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 }}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
{{- printf "%.3f" (mulf (trimSuffix $unit (toString .)) (get $units $unit | required (printf "%v has an unknown unit" .))) }}
{{- end }}

{{/* The names in the certificate of a pod, with commas. It takes root and pod. */}}
{{- define "reprise.dnsNames" -}}
{{- $nodes := include "reprise.nodesHost" .root -}}
{{ .pod }}.{{ $nodes }},{{ $nodes }},{{ include "reprise.name" .root }}.{{ .root.Release.Namespace }}.svc
{{- range .root.Values.tls.dnsNames }},{{ . }}{{ end }}
{{- end }}

{{/* The Secret with ca.crt. */}}
{{- define "reprise.caSecret" -}}
{{ .Values.tls.caSecret | default .Values.tls.secret | default (printf "%s-0-tls" (include "reprise.name" .)) }}
{{- end }}

{{/* The source of a projected volume that gives ca.crt. */}}
{{- define "reprise.caSource" -}}
- secret:
    name: {{ include "reprise.caSecret" . | quote }}
    items: [{key: ca.crt, path: ca.crt}]
{{- end }}

{{/* The source that gives POD.crt and POD.key. It takes root, pod and optional. */}}
{{- define "reprise.certificateSource" -}}
{{- $given := .root.Values.tls.secret -}}
- secret:
    name: {{ $given | default (printf "%s-tls" .pod) | quote }}
    optional: {{ .optional }}
    items:
      - {key: {{ ternary "tls" .pod (empty $given) }}.crt, path: {{ .pod }}.crt}
      - {key: {{ ternary "tls" .pod (empty $given) }}.key, path: {{ .pod }}.key}
{{- end }}

{{/* The sources for all nodes. There is room for ten pods, or for twenty, so that their template rarely changes. */}}
{{- define "reprise.certificateSources" -}}
{{- range until (int (max 10 (mul 10 (div (add .Values.replicas 9) 10)))) }}
{{ include "reprise.certificateSource" (dict "root" $ "pod" (printf "%s-%d" (include "reprise.name" $) .) "optional" (ne . 0)) }}
{{- end }}
{{- end }}

{{/* What the containers that make and restore backups share. */}}
{{- define "reprise.backupContainer" -}}
image: {{ .Values.image | quote }}
{{ include "reprise.container" . }}
{{ include "reprise.resources" (list . .Values.backup.resources "backup") }}
{{- with .Values.backup.env }}
env: {{ toJson . }}
{{- end }}
{{- with .Values.backup.envFrom }}
envFrom: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "reprise.volumeClaimSpec" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .Values.storage.size }}}
{{- end }}

{{/* "true" if the release has the job that declares schedules and queues. */}}
{{- define "reprise.declares" -}}
{{- $scaling := .Values.workers.autoscaling }}
{{- if and $scaling.enabled (not $scaling.minReplicas) (dig "declare" "enabled" true .Values.workers) .Values.replicas (not .Values.restore.enabled) }}true{{ end }}
{{- end }}

{{/*
"true" if the release has the job that creates the cluster. An upgrade keeps it only until it has succeeded, so that it
can repair a failed installation. To "helm template", each rendering is an installation, and a lookup gives not even an
empty list.
*/}}
{{- define "reprise.creates" -}}
{{- if and (ne (toString .Values.createCluster) "false") .Values.replicas (not .Values.restore.enabled) }}
  {{- $creates := and .Release.IsInstall (or .Values.createCluster (lookup "batch/v1" "Job" .Release.Namespace "")) }}
  {{- if not .Release.IsInstall }}
    {{- $succeeded := false }}
    {{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
      {{- $labels := .metadata.labels | default dict }}
      {{- if and (eq (get $labels "app.kubernetes.io/instance") (include "reprise.name" $)) (eq (get $labels "app.kubernetes.io/component") "create") }}
        {{- $creates = true }}
        {{- $succeeded = or $succeeded (dig "status" "succeeded" 0 .) }}
      {{- end }}
    {{- end }}
    {{- $creates = and $creates (not $succeeded) }}
  {{- end }}
  {{- if $creates }}true{{ end }}
{{- end }}
{{- end }}

{{/* "true" if the release has a NetworkPolicy. */}}
{{- define "reprise.hasPolicy" -}}
{{- with .Values.networkPolicy }}
  {{- if and (ne (toString .enabled) "false") (or .enabled .clients .console .limitEgress .egress) }}true{{ end }}
{{- end }}
{{- end }}

{{- if include "reprise.hasPolicy" . }}
{{- $policy := .Values.networkPolicy }}
{{- $nodes := dict "matchLabels" (include "reprise.nodeLabels" . | fromYaml) | toJson }}
{{- $all := dict "matchLabels" (include "reprise.instanceLabels" . | fromYaml) | toJson -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "reprise.name" . }}-nodes
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "reprise.labels" . | nindent 4 }}
spec:
  podSelector: {{ $nodes }}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {{ $nodes }}}]
    - from: [{podSelector: {{ $all }}}] # workers and jobs
      ports: [{port: 4001}]
    {{- /* A rule with an empty list would admit everybody. */}}
    {{- with $policy.clients }}
    - from: {{ toJson . }}
      ports: [{port: 4001}{{ range $.Values.embedded.ports }}, {port: {{ int . }}}{{ end }}]
    {{- end }}
    {{- with $policy.console }}
    - from: {{ toJson . }}
      ports: [{port: 4004}]
    {{- end }}
{{- if $policy.limitEgress }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "reprise.name" . }}-egress
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "reprise.labels" . | nindent 4 }}
spec:
  podSelector: {{ $all }}
  policyTypes: [Egress]
  egress:
    - to: [{podSelector: {{ $nodes }}}]
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}] # each cluster has its DNS somewhere else
    {{- range $policy.egress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
{{- end }}

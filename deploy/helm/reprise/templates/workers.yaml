{{- if and .Values.workers.image (not .Values.restore.enabled) }}
{{- $workers := .Values.workers }}
{{- $scaling := $workers.autoscaling }}
{{- $name := include "reprise.name" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-workers
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "reprise.labels" . | nindent 4 }}
spec:
  {{- if not $scaling.enabled }}
  replicas: {{ int $workers.replicas }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "reprise.instanceLabels" . | nindent 6 }}
      app.kubernetes.io/component: worker
  template:
    metadata:
      labels:
        {{- include "reprise.instanceLabels" . | nindent 8 }}
        app.kubernetes.io/component: worker
    spec:
      {{- include "reprise.pod" (dict "root" . "account" $workers.serviceAccountName) | nindent 6 }}
      terminationGracePeriodSeconds: {{ int $workers.terminationGraceSeconds }}
      containers:
        - name: worker
          image: {{ quote $workers.image }}
          {{- include "reprise.container" . | nindent 10 }}
          {{- range $field := list "command" "args" "envFrom" "readinessProbe" "resources" }}
          {{- with get $workers $field }}
          {{ $field }}: {{ toJson . }}
          {{- end }}
          {{- end }}
          env:
            - {name: REPRISE_ADDRESS, value: "{{ $name }}.{{ .Release.Namespace }}.svc:4001"}
            - {name: REPRISE_TASK_HUB, value: {{ quote $workers.taskHub }}}
            {{- if not .Values.insecure }}
            - {name: REPRISE_TLS_CA, value: /run/reprise/ca.crt}
            {{- end }}
            {{- if $workers.tokenSecret }}
            - {name: REPRISE_TOKEN_FILE, value: /run/reprise/token}
            {{- end }}
            {{- range $workers.env }}
            - {{ toJson . }}
            {{- end }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- if $workers.tokenSecret }}
            - {name: secrets, mountPath: /run/reprise, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- if $workers.tokenSecret }}
        - name: secrets
          projected:
            defaultMode: 288 # 0440
            sources:
              {{- if not .Values.insecure }}
              {{- include "reprise.caSource" . | nindent 14 }}
              {{- end }}
              - secret:
                  name: {{ quote $workers.tokenSecret }}
                  items: [{key: token, path: token}]
        {{- end }}
{{- if $scaling.enabled }}
{{- /* The Prometheus Operator names the job after the Service. docs/deploy/autoscaling.md explains the query. */}}
{{- $nodes := printf "job=\"%s-nodes\",namespace=%q" $name .Release.Namespace }}
{{- $work := printf "%s,taskhub=%q" $nodes $workers.taskHub }}
{{- with $scaling.names }}
{{- $work = printf "%s,name=~%q" $work . }}
{{- end }}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: {{ $name }}-workers
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "reprise.labels" . | nindent 4 }}
spec:
  scaleTargetRef: {name: {{ $name }}-workers}
  minReplicaCount: {{ int $scaling.minReplicas }}
  maxReplicaCount: {{ int $scaling.maxReplicas }}
  pollingInterval: 10
  cooldownPeriod: {{ int $scaling.cooldownSeconds }}
  triggers:
    - type: prometheus
      metadata:
        serverAddress: {{ quote $scaling.prometheus }}
        query: {{ printf "clamp_min(sum(reprise_work_items{%s,state=~\"waiting|running\"}), 1) or 0 * count(reprise_work_items{%s})" $work $nodes | quote }}
        threshold: "{{ int $scaling.workPerPod }}"
        ignoreNullValues: "false" # without metrics, the workers stay as they are
{{- end }}
{{- end }}

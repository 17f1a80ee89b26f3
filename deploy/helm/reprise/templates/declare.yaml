{{- define "reprise.declareSpec" -}}
{{- $declare := .Values.workers.declare | default dict }}
{{- $part := mergeOverwrite (deepCopy .Values.workers) (pick $declare "podLabels" "podAnnotations") }}
{{- /*
A program that also serves something else does not end by itself. A deadline would fail the job, and with it the
upgrade. After a probe that always fails, the program gets SIGTERM, and its exit code counts.
*/}}
{{- $stop := dict "tcpSocket" (dict "port" 1) "initialDelaySeconds" (int ($declare.stopAfterSeconds | default 120)) "failureThreshold" 1 }}
{{- $_ := set $part "livenessProbe" $stop -}}
backoffLimit: 6
template:
  {{- include "reprise.workerPod" (dict "root" . "part" $part "component" "declare") | nindent 2 }}
    restartPolicy: Never # the log of a failure stays
{{- end }}

{{- if include "reprise.declares" . }}
{{- $spec := include "reprise.declareSpec" . -}}
# At zero workers, nobody else would declare the schedules and queues of a new release.
# This is no hook, because Helm would always wait for it, also in an upgrade that repairs the cluster.
apiVersion: batch/v1
kind: Job
metadata:
  # The revision counts, because a tag or a ConfigMap may have changed under its name.
  name: {{ include "reprise.name" . }}-declare-{{ print .Release.Revision $spec | sha256sum | trunc 8 }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "reprise.labels" . | nindent 4 }}
    app.kubernetes.io/component: declare
spec: {{- $spec | nindent 2 }}
{{- end }}

{{- define "reprise.restoreSpec" -}}
{{- $pod := dict "root" . "part" .Values.backup "component" "restore" }}
{{- $first := printf "%s-0" (include "reprise.name" .) -}}
backoffLimit: 2
template:
  metadata:
    {{- include "reprise.podMetadata" $pod | nindent 4 }}
  spec:
    {{- include "reprise.pod" $pod | nindent 4 }}
    restartPolicy: Never # the log of a failure stays
    {{- with .Values.affinity.nodeAffinity }}
    affinity: {nodeAffinity: {{ toJson . }}} # the volume may stay where this pod runs
    {{- end }}
    containers:
      - name: restore
        {{- include "reprise.backupContainer" . | nindent 8 }}
        args:
          - restore
          - {{ printf "--from=%s" (.Values.backup.to | default "/backups") | quote }}
          - --name={{ $first }}
          - --data-dir=/var/lib/reprise
          {{- with .Values.restore.backup }}
          - {{ printf "--backup=%s" . | quote }}
          {{- end }}
          {{- if .Values.restore.identitySecret }}
          - --identity=/run/reprise/identity
          {{- end }}
          {{- with .Values.restore.partitions }}
          - --partitions={{ int . }}
          {{- end }}
          {{- if .Values.restore.stillFrozen }}
          - --still-frozen
          {{- end }}
          {{- if .Values.restore.resume }}
          - --resume
          {{- end }}
        volumeMounts:
          - {name: data, mountPath: /var/lib/reprise}
          - {name: tmp, mountPath: /tmp}
          {{- if .Values.restore.identitySecret }}
          - {name: secrets, mountPath: /run/reprise, readOnly: true}
          {{- end }}
          {{- if .Values.backup.volumeClaim }}
          - {name: backups, mountPath: /backups}
          {{- end }}
          {{- include "reprise.more" (list $pod "volumeMounts" 10) }}
    volumes:
      - name: data
        persistentVolumeClaim: {claimName: data-{{ $first }}}
      - {name: tmp, emptyDir: {}}
      {{- with .Values.restore.identitySecret }}
      - name: secrets
        projected:
          defaultMode: 288 # 0440
          sources:
            - secret:
                name: {{ quote . }}
                items: [{key: identity, path: identity}]
      {{- end }}
      {{- with .Values.backup.volumeClaim }}
      - name: backups
        persistentVolumeClaim: {claimName: {{ quote . }}}
      {{- end }}
      {{- include "reprise.more" (list $pod "volumes" 6) }}
{{- end }}

{{- if .Values.restore.enabled }}
{{- $spec := include "reprise.restoreSpec" . -}}
# The StatefulSet adopts this claim by its name. It must stay when restore.enabled is false again.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ include "reprise.name" . }}-0
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge (include "reprise.nodeLabels" . | fromYaml) ((.Values.common).labels | default dict) | toYaml | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    kustomize.toolkit.fluxcd.io/prune: disabled
spec: {{- include "reprise.volumeClaimSpec" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "reprise.name" . }}-restore-{{ sha256sum $spec | trunc 8 }} # Kubernetes cannot change a job
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "reprise.labels" . | nindent 4 }}
    app.kubernetes.io/component: restore
spec: {{- $spec | nindent 2 }}
{{- end }}

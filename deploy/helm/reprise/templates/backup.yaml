{{- if and .Values.backup.enabled (not .Values.restore.enabled) }}
{{- $pod := dict "root" . "part" .Values.backup "component" "backup" }}
{{- $backup := .Values.backup }}
{{- $token := or $backup.tokenSecret $backup.tokenAudience -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "reprise.name" . }}-backup
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "reprise.labels" . | nindent 4 }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: {{ int $backup.timeoutSeconds }} # a job that hangs would prevent all later ones
      template:
        metadata:
          {{- include "reprise.podMetadata" $pod | nindent 10 }}
        spec:
          {{- include "reprise.pod" $pod | nindent 10 }}
          restartPolicy: Never # the log of a failure stays
          containers:
            - name: backup
              {{- include "reprise.backupContainer" . | nindent 14 }}
              args:
                - backup
                - {{ printf "--to=%s" ($backup.to | default "/backups") | quote }}
                - --keep={{ int $backup.keep }}
                - --address={{ include "reprise.nodesHost" . }}:4001
                {{- range $backup.encryptTo }}
                - --encrypt-to={{ . }}
                {{- end }}
                {{- if $backup.plain }}
                - --plain
                {{- end }}
                {{- range $backup.args }}
                - {{ quote . }}
                {{- end }}
                {{- if not .Values.insecure }}
                - --tls-ca=/run/reprise/ca.crt
                {{- end }}
                {{- if $token }}
                - --token-file=/run/reprise/token
                {{- end }}
              volumeMounts:
                - {name: tmp, mountPath: /tmp}
                {{- if $token }}
                - {name: secrets, mountPath: /run/reprise, readOnly: true}
                {{- end }}
                {{- if $backup.volumeClaim }}
                - {name: backups, mountPath: /backups}
                {{- end }}
                {{- include "reprise.more" (list $pod "volumeMounts" 16) }}
          volumes:
            - {name: tmp, emptyDir: {}}
            {{- if $token }}
            {{- include "reprise.tokenVolume" $pod | nindent 12 }}
            {{- end }}
            {{- with $backup.volumeClaim }}
            - name: backups
              persistentVolumeClaim: {claimName: {{ quote . }}}
            {{- end }}
            {{- include "reprise.more" (list $pod "volumes" 12) }}
{{- end }}

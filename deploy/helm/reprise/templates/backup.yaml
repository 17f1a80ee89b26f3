{{- if and .Values.backup.enabled (not .Values.restore.enabled) }}
{{- $backup := .Values.backup -}}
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
          labels:
            {{- include "reprise.instanceLabels" . | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          {{- include "reprise.pod" (dict "root" . "account" $backup.serviceAccountName) | nindent 10 }}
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
                {{- range $backup.args }}
                - {{ quote . }}
                {{- end }}
                {{- if not .Values.insecure }}
                - --tls-ca=/run/reprise/ca.crt
                {{- end }}
                {{- if $backup.tokenSecret }}
                - --token-file=/run/reprise/token
                {{- end }}
              volumeMounts:
                - {name: tmp, mountPath: /tmp}
                {{- if $backup.tokenSecret }}
                - {name: secrets, mountPath: /run/reprise, readOnly: true}
                {{- end }}
                {{- if $backup.volumeClaim }}
                - {name: backups, mountPath: /backups}
                {{- end }}
          volumes:
            - {name: tmp, emptyDir: {}}
            {{- if $backup.tokenSecret }}
            - name: secrets
              projected:
                defaultMode: 288 # 0440
                sources:
                  {{- if not .Values.insecure }}
                  {{- include "reprise.caSource" . | nindent 18 }}
                  {{- end }}
                  - secret:
                      name: {{ quote $backup.tokenSecret }}
                      items: [{key: token, path: token}]
            {{- end }}
            {{- with $backup.volumeClaim }}
            - name: backups
              persistentVolumeClaim: {claimName: {{ quote . }}}
            {{- end }}
{{- end }}

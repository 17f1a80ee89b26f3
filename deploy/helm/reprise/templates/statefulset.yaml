{{- define "reprise.nodeEnv" -}}
{{- $nodes := include "reprise.nodesHost" . -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: POD_IP
  valueFrom: {fieldRef: {fieldPath: status.podIP}}
- name: REPRISE_ZONE
  valueFrom: {fieldRef: {fieldPath: {{ quote .Values.zoneField }}}}
{{- if .Values.embedded.image }}
- {name: REPRISE_NAME, value: $(POD_NAME)}
- {name: GOMEMLIMIT, value: {{ div (mul 3 (include "reprise.memoryMiB" .)) 4 }}MiB}
{{- else }}
- {name: REPRISE_MEMORY, value: {{ include "reprise.memoryMiB" . }}MiB}
{{- end }}
- {name: REPRISE_DATA_DIR, value: /var/lib/reprise}
- {name: REPRISE_API_ADDR, value: "[::]:4001"}
- {name: REPRISE_PEER_ADDR, value: "[::]:4002"}
- {name: REPRISE_GOSSIP_ADDR, value: "[::]:4003"}
- {name: REPRISE_HTTP, value: "[::]:4004"}
- {name: REPRISE_ADVERTISE, value: $(POD_NAME).{{ $nodes }}}
# With the IP address, a new pod need not wait until DNS caches forget the old one.
- {name: REPRISE_ADVERTISE_PEER_ADDR, value: $(POD_IP)}
- {name: REPRISE_ADVERTISE_GOSSIP_ADDR, value: $(POD_IP)}
# A pod only joins, so pods with empty volumes never make a cluster of their own.
- {name: REPRISE_JOIN, value: "{{ $nodes }}:4003"}
- {name: REPRISE_BOOTSTRAP_EXPECT, value: "0"}
- {name: REPRISE_STOP_GRACE, value: {{ int .Values.stopGraceSeconds }}s}
- {name: REPRISE_WORKER_ACTIVITY_GRACE, value: {{ int .Values.workerActivityGraceSeconds }}s}
# For commands that you run in the pod.
- {name: REPRISE_ADDRESS, value: "{{ $nodes }}:4001"}
{{- if .Values.insecure }}
- {name: REPRISE_INSECURE, value: "true"}
{{- else }}
- {name: REPRISE_TLS_CA, value: /run/reprise/ca.crt}
{{- $own := ternary "/run/reprise/$(POD_NAME)" "/run/reprise-node/tls" (not .Values.tls.ownKeyOnly) }}
- {name: REPRISE_TLS_CERT, value: {{ $own }}.crt}
- {name: REPRISE_TLS_KEY, value: {{ $own }}.key}
- {name: REPRISE_GOSSIP_KEY, value: /run/reprise/gossip.key}
{{- end }}
{{- if .Values.accessSecret }}
- {name: REPRISE_ACCESS_FILE, value: /run/reprise/access.yaml}
{{- end }}
{{- range $flag, $value := .Values.settings }}
{{- if kindIs "map" $value }}
  {{- $pairs := list }}
  {{- range $key, $text := $value }}{{ $pairs = append $pairs (printf "%s=%s" $key $text) }}{{ end }}
  {{- $value = $pairs }}
{{- else if kindIs "float64" $value }}
  {{- $value = int $value }}
{{- end }}
- {name: REPRISE_{{ upper $flag | replace "-" "_" }}, value: {{ join "," $value | quote }}}
{{- end }}
{{- end }}

{{- $name := include "reprise.name" . }}
{{- $pod := dict "root" . "part" .Values "component" "node" }}
{{- $tls := .Values.tls }}
{{- $scheme := ternary "HTTP" "HTTPS" .Values.insecure }}
{{- $secrets := or .Values.accessSecret (not .Values.insecure) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "reprise.labels" . | nindent 4 }}
spec:
  replicas: {{ ternary 0 (int .Values.replicas) .Values.restore.enabled }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # no pod is ready alone; an update still replaces one at a time
  minReadySeconds: 10 # time for a node that has come back to lead again; older Kubernetes ignores it with Parallel
  selector:
    matchLabels: {{- include "reprise.nodeLabels" . | nindent 6 }}
  # The template does not depend on the number of replicas. Otherwise pods would restart while another one is removed.
  template:
    metadata:
      {{- include "reprise.podMetadata" $pod | nindent 6 }}
    spec:
      {{- include "reprise.pod" $pod | nindent 6 }}
      {{- /* A node that stops gives workers at least 30 seconds. */}}
      terminationGracePeriodSeconds: {{ add 15 (max 30 .Values.stopGraceSeconds .Values.workerActivityGraceSeconds) }}
      {{- include "reprise.placement" $pod | indent 6 }}
      containers:
        - name: node
          {{- if .Values.embedded.image }}
          image: {{ quote .Values.embedded.image }}
          {{- with .Values.embedded.command }}
          command: {{ toJson . }}
          {{- end }}
          {{- with .Values.embedded.args }}
          args: {{ toJson . }}
          {{- end }}
          {{- else }}
          image: {{ quote .Values.image }}
          args: [server, --name=$(POD_NAME)] # to "kubectl exec … reprise list", REPRISE_NAME would be a filter
          {{- end }}
          {{- include "reprise.container" . | nindent 10 }}
          {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
          {{- include "reprise.env" (dict "ours" (include "reprise.nodeEnv" .) "theirs" .Values.env "live" $live) | nindent 10 }}
          {{- with .Values.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - {name: api, containerPort: 4001}
            - {name: peer, containerPort: 4002}
            - {name: gossip, containerPort: 4003}
            - {name: gossip-udp, containerPort: 4003, protocol: UDP}
            - {name: console, containerPort: 4004}
            {{- range $port, $number := .Values.embedded.ports }}
            - {name: {{ quote $port }}, containerPort: {{ int $number }}}
            {{- end }}
          startupProbe: # large stores take a while to open
            httpGet: {path: /healthz, port: console, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /healthz, port: console, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: console, scheme: {{ $scheme }}}
            periodSeconds: 3
            timeoutSeconds: 5
            failureThreshold: 3
          {{- $resources := dict "requests" (dict "cpu" (toString .Values.cpu) "memory" .Values.memory) "limits" (dict "memory" .Values.memory) }}
          {{- include "reprise.resources" (list . $resources "nodes") | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/reprise}
            - {name: tmp, mountPath: /tmp}
            {{- if $secrets }}
            - {name: secrets, mountPath: /run/reprise, readOnly: true} # with subPath, the files would not be renewed
            {{- end }}
            {{- if and $tls.ownKeyOnly $tls.issuer }}
            - {name: node-key, mountPath: /run/reprise-node, readOnly: true}
            {{- else if $tls.ownKeyOnly }}
            # Files, because Kubernetes would empty a directory when the Secret changes.
            - {name: node-key, mountPath: /run/reprise-node/tls.crt, subPathExpr: $(POD_NAME).crt, readOnly: true}
            - {name: node-key, mountPath: /run/reprise-node/tls.key, subPathExpr: $(POD_NAME).key, readOnly: true}
            {{- end }}
            {{- include "reprise.more" (list $pod "volumeMounts" 12) }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- if $secrets }}
        - name: secrets
          projected:
            defaultMode: 288 # 0440
            sources:
              {{- if not .Values.insecure }}
              {{- include "reprise.caSource" . | nindent 14 }}
              {{- if not $tls.ownKeyOnly }}
              {{- include "reprise.certificateSources" . | trim | nindent 14 }}
              {{- end }}
              - secret:
                  name: {{ quote .Values.gossipKeySecret }}
                  items: [{key: gossip.key, path: gossip.key}]
              {{- end }}
              {{- with .Values.accessSecret }}
              - secret:
                  name: {{ quote . }}
                  items: [{key: access.yaml, path: access.yaml}]
              {{- if $.Values.accessFiles }}
              # Not the whole Secret, which may also have the keys of other nodes.
              - secret:
                  name: {{ quote . }}
                  items:
                    {{- range uniq $.Values.accessFiles }}
                    - {key: {{ quote . }}, path: {{ quote . }}}
                    {{- end }}
              {{- end }}
              {{- end }}
        {{- end }}
        {{- if and $tls.ownKeyOnly $tls.issuer }}
        - name: node-key
          csi:
            driver: csi.cert-manager.io
            readOnly: true
            volumeAttributes:
              {{- range $field, $value := $tls.issuer }}
              csi.cert-manager.io/issuer-{{ $field }}: {{ quote $value }}
              {{- end }}
              csi.cert-manager.io/common-name: ${POD_NAME}
              csi.cert-manager.io/uri-sans: reprise://node/${POD_NAME}
              csi.cert-manager.io/dns-names: {{ include "reprise.dnsNames" (dict "root" . "pod" "${POD_NAME}") | quote }}
              csi.cert-manager.io/key-usages: digital signature,server auth,client auth
              {{- with (.Values.podSecurityContext).fsGroup }}
              csi.cert-manager.io/fs-group: "{{ int . }}"
              {{- end }}
        {{- else if $tls.ownKeyOnly }}
        - name: node-key
          projected:
            defaultMode: 288 # 0440
            sources: {{- include "reprise.certificateSources" . | trim | nindent 14 }}
        {{- end }}
        {{- include "reprise.more" (list $pod "volumes" 8) }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec: {{- include "reprise.volumeClaimSpec" . | nindent 8 }}

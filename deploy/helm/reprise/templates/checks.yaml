{{- /* Refuses values that do not fit together. values.schema.json checks each one alone. */}}
{{- $v := .Values }}
{{- $name := include "reprise.name" . }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,34}[a-z0-9])?$" $name) }}
  {{- fail (printf "the name %q does not fit a Service and its jobs: want a letter, then up to 35 letters, digits and hyphens, in lower case; set fullnameOverride" $name) }}
{{- end }}
{{- if not $v.image }}
  {{- fail "set image to the image of Reprise in your registry, with its tag; docs/start/install.md says how to make it" }}
{{- end }}

{{- if $v.insecure }}
  {{- if or $v.tls.issuer $v.tls.secret $v.tls.caSecret $v.tls.ownKeyOnly $v.gossipKeySecret }}
    {{- fail "insecure=true would ignore tls and gossipKeySecret; remove it, or them" }}
  {{- end }}
{{- else if eq (empty $v.tls.issuer) (empty $v.tls.secret) }}
  {{- fail "set either tls.issuer or tls.secret; for a trial without TLS, set insecure=true" }}
{{- else if and $v.tls.issuer (not $v.tls.issuer.name) }}
  {{- fail "set tls.issuer.name" }}
{{- else if not $v.gossipKeySecret }}
  {{- fail "set gossipKeySecret to a Secret that has gossip.key" }}
{{- end }}

{{- range $part, $role := dict "backup" "backup" "monitoring" "metrics" "workers" "work" }}
  {{- $values := get $v $part }}
  {{- $token := or $values.tokenSecret $values.tokenAudience }}
  {{- if not (or $values.enabled $values.image) }}
  {{- else if and $values.tokenAudience (or $values.tokenSecret (not $values.serviceAccountName)) }}
    {{- fail (printf "%s.tokenAudience needs a serviceAccountName, and no tokenSecret" $part) }}
  {{- else if and (not $v.accessSecret) (or $token (not $v.insecure)) }}
    {{- fail (printf "%s calls the nodes with a token, so set accessSecret to a Secret that has access.yaml" $part) }}
  {{- else if and $v.accessSecret (not $token) }}
    {{- fail (printf "set %s.tokenSecret to a Secret that has a token with the role %s" $part $role) }}
  {{- end }}
{{- end }}
{{- range $v.accessFiles }}
  {{- if not $v.accessSecret }}
    {{- fail "accessFiles names keys of a Secret, so set accessSecret" }}
  {{- else if or (has . (list "access.yaml" "ca.crt" "gossip.key")) (regexMatch (printf "^%s-[0-9]+[.](crt|key)$" (include "reprise.name" $)) .) }}
    {{- fail (printf "%s in accessFiles would replace a file of the nodes; give it another name" .) }}
  {{- end }}
{{- end }}
{{- if and $v.insecure $v.accessSecret (include "reprise.creates" .) }}
  {{- fail "without TLS, the job that creates the cluster has no identity for accessSecret; use TLS, or add accessSecret when the cluster exists" }}
{{- end }}
{{- if not (or $v.insecure (kindIs "bool" $v.backup.enabled)) }}
  {{- fail "set backup.enabled=true and a location; or set it to false, and the loss of the volumes loses everything" }}
{{- end }}
{{- if and (or $v.backup.enabled $v.restore.enabled) (eq (empty $v.backup.to) (empty $v.backup.volumeClaim)) }}
  {{- fail "set either backup.to or backup.volumeClaim, as the location of the backups" }}
{{- end }}
{{- if and $v.backup.enabled (eq (empty $v.backup.encryptTo) (empty $v.backup.plain)) }}
  {{- fail "set either backup.encryptTo to public keys of age, or backup.plain=true for backups that anybody with access to their location can read" }}
{{- end }}
{{- if and $v.monitoring.rules (not (fromYaml $v.monitoring.rules).groups) }}
  {{- fail "monitoring.rules wants the text of a file of rules: --set-file monitoring.rules=deploy/prometheus/alerts.yaml" }}
{{- end }}
{{- with $v.workers.autoscaling }}
  {{- if not .enabled }}
  {{- else if not (and $v.workers.image .prometheus $v.monitoring.enabled) }}
    {{- fail "workers.autoscaling needs workers.image, monitoring.enabled, and the address of Prometheus in workers.autoscaling.prometheus" }}
  {{- else if gt (int .minReplicas) (int .maxReplicas) }}
    {{- fail "workers.autoscaling.minReplicas is more than maxReplicas" }}
  {{- else }}
    {{- $_ := mustRegexMatch .names "" }}
  {{- end }}
{{- end }}

{{- $minimum := 256 }}
{{- if $v.embedded.image }}
  {{- $minimum = 350 }}
  {{- range list "samples" "http-allow" "http-allow-private" "payload-key" }}
    {{- if get $v.settings . }}
      {{- fail (printf "settings.%s works only in the server, not with embedded.image" .) }}
    {{- end }}
  {{- end }}
  {{- range $port, $number := $v.embedded.ports }}
    {{- if or (has $port (list "api" "peer" "gossip" "gossip-udp" "console")) (has (int $number) (list 4001 4002 4003 4004)) }}
      {{- fail (printf "embedded.ports.%s has the name or the number of a port of the node" $port) }}
    {{- end }}
  {{- end }}
{{- else if or $v.embedded.command $v.embedded.args $v.embedded.ports }}
  {{- fail "embedded.command, args and ports need embedded.image" }}
{{- end }}
{{- if lt (int (include "reprise.memoryMiB" .)) $minimum }}
  {{- fail (printf "memory is %s, but a node needs at least %dMi" $v.memory $minimum) }}
{{- end }}

{{- range list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" "app.kubernetes.io/managed-by" "reprise-nodes" }}
  {{- if hasKey (($v.common).labels | default dict) . }}
    {{- fail (printf "common.labels has %s, which the chart sets itself" .) }}
  {{- end }}
{{- end }}

{{- $api := (($v.ingress).api).host }}
{{- $console := (($v.ingress).console).host }}
{{- if and (or $api $console) (not $v.accessSecret) }}
  {{- fail "behind an Ingress, only tokens tell callers apart, so set accessSecret" }}
{{- else if and $api $console (eq $api $console) }}
  {{- fail "ingress.api and ingress.console need different hosts" }}
{{- end }}
{{- with $v.networkPolicy }}
  {{- if not (include "reprise.hasPolicy" $) }}
  {{- else if and $api (not .clients) }}
    {{- fail "the NetworkPolicy would block the ingress controller; add it to networkPolicy.clients" }}
  {{- else if and (or $console $v.monitoring.enabled) (not .console) }}
    {{- fail "the NetworkPolicy would block Prometheus or the ingress controller; add them to networkPolicy.console" }}
  {{- else if and .egress (not .limitEgress) }}
    {{- fail "networkPolicy.egress needs networkPolicy.limitEgress" }}
  {{- else if and .limitEgress (not .egress) $v.backup.to (or $v.backup.enabled $v.restore.enabled) }}
    {{- fail "the NetworkPolicy would block the store of the backups; add it to networkPolicy.egress" }}
  {{- end }}
{{- end }}

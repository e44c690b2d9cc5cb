{{- define "meridian.labels" -}}
app.kubernetes.io/name: meridian
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/*
'helm upgrade --reuse-values' keeps the defaults of the chart that was installed. So the templates read values that chart 0.1.0 lacks as if they
could be missing, and a missing one means what that chart did.
*/}}
{{- define "meridian.network" -}}
{{ .Values.network | default "host" }}
{{- end }}

{{/* The port by which Services offer HTTP. */}}
{{- define "meridian.httpPort" -}}
{name: {{ if .Values.tlsSecret }}https, port: 443{{ else }}http, port: 80{{ end }}, targetPort: http, protocol: TCP}
{{- end }}

{{/* The URL of one pod, from "root" and "index". */}}
{{- define "meridian.podURL" -}}
{{ .root.Values.podURL | replace "{pod}" (printf "%s-%d" .root.Release.Name .index) }}
{{- end }}

{{/*
The ports of one pod as YAML, from "root" and "index". A node tells clients and other nodes the ports that it listens on, so they are the same
inside and outside the pod. A node port belongs to one Service in the whole cluster, so each pod needs others.
*/}}
{{- define "meridian.podPorts" -}}
{{- if eq (include "meridian.network" .root) "NodePort" -}}
{{- $first := add (.root.Values.firstNodePort | default 30000) (mul 3 .index) -}}
{{ toYaml (dict "mesh" $first "mediaUDP" (add $first 1) "mediaTCP" (add $first 2)) }}
{{- else -}}
{{ toYaml .root.Values.ports }}
{{- end -}}
{{- end }}

{{/* The open listeners for encoders, as a YAML list of name, protocol and port. */}}
{{- define "meridian.encoderPorts" -}}
{{- if (.Values.encoders).enabled -}}
{{- $tls := or .Values.tlsSecret (has (lower (toString (((.Values.config).http).tls).mode)) (list "files" "acme")) -}}
{{- range list (list "rtmp" "TCP" 1935) (list "rtmps" "TCP" 1936) (list "srt" "UDP" 9000) -}}
{{- $port := dig "ports" (first .) (last .) $.Values.encoders | int -}}
{{- if and $port (or $tls (ne (first .) "rtmps")) }}
- {name: {{ first . }}, protocol: {{ index . 1 }}, port: {{ $port }}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "meridian.encoderServiceType" -}}
{{ ((.Values.encoders).service).type | default "LoadBalancer" }}
{{- end }}

{{/* The drain deadline (90s or 2m) in seconds, plus 30 seconds for shutting down. */}}
{{- define "meridian.grace" -}}
{{- $d := .Values.drainDeadline -}}
{{- if not (regexMatch "^[0-9]+[sm]$" $d) }}{{ fail "drainDeadline: write it as 90s or 2m" }}{{ end -}}
{{- $n := regexFind "^[0-9]+" $d | int -}}
{{- add (ternary (mul $n 60) $n (hasSuffix "m" $d)) 30 -}}
{{- end }}

{{- $type := include "meridian.encoderServiceType" . }}
{{- $service := (.Values.encoders).service | default dict }}
{{- $groups := dict }}
{{- range include "meridian.encoderPorts" . | fromYamlArray }}
{{- $name := ternary (print "encoders-" (lower .protocol)) "encoders" (not (empty $service.splitProtocols)) }}
{{- $_ := set $groups $name (append (get $groups $name | default list) .) }}
{{- end }}
{{- range $name, $ports := $groups }}
---
# A stream key works at any node, so encoders share a Service.
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ $name }}
  labels:
    {{- include "meridian.labels" $ | nindent 4 }}
  {{- with $service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $type }}
  {{- with $.Values.encoders.from }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- with $service.address }}
  loadBalancerIP: {{ quote . }}
  {{- end }}
  {{- with $service.class }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- if ne $type "ClusterIP" }}
  externalTrafficPolicy: Local # A node limits the connections of each address, so packets keep theirs.
  {{- end }}
  selector:
    {{- include "meridian.labels" $ | nindent 4 }}
  ports:
    {{- range $ports }}
    - {name: {{ .name }}, protocol: {{ .protocol }}, port: {{ .port }}{{ if eq $type "NodePort" }}, nodePort: {{ .port }}{{ end }}}
    {{- end }}
{{- end }}

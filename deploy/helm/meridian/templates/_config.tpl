{{/* The configuration that all nodes of the region share. */}}
{{- define "meridian.config" -}}
{{- $seeds := .Values.seeds -}}
{{- if eq (include "meridian.network" .) "host" -}}
{{- $seeds = append $seeds (printf "%s-mesh.%s.svc:%v" .Release.Name .Release.Namespace .Values.ports.mesh) -}}
{{- end -}}
{{- $own := dict
  "node" (dict "region" (required "region: set the region of this cluster" .Values.region) "drain_deadline" .Values.drainDeadline)
  "data_dir" "/var/lib/meridian"
  "keys_file" "/etc/meridian/secret/keys.yaml"
  "mesh" (dict "listen" (printf "0.0.0.0:%v" .Values.ports.mesh) "seeds" $seeds "bootstrap" .Values.bootstrap "issuer" "/etc/meridian/secret/issuer.pem")
  "http" (dict "tls" (dict "mode" "plain") "listen" (printf "0.0.0.0:%v" .Values.ports.http) "url" (required "url: set the URL by which clients reach this region, such as wss://call.example.org" .Values.url))
  "media" (dict "udp_port" .Values.ports.mediaUDP "tcp_port" .Values.ports.mediaTCP "addresses" .Values.mediaAddresses)
  "log" (dict "format" "json")
-}}
{{- with (.Values.publicAddress).stunServers }}{{ $_ := set $own.media "stun_servers" . }}{{ end -}}
{{- if .Values.tlsSecret -}}
{{- $_ := set $own.http "tls" (dict "mode" "files" "cert" "/etc/meridian/tls/tls.crt" "key" "/etc/meridian/tls/tls.key") -}}
{{- /* A node relays only to itself, so TURN needs a name that leads to one pod. */ -}}
{{- $_ := set $own "turn" (dict "enabled" (not (empty .Values.podURL))) -}}
{{- end -}}
{{- if (.Values.encoders).enabled -}}
{{- $_ := set $own "ingress" (dict "host" .Values.encoders.host) -}}
{{- range include "meridian.encoderPorts" . | fromYamlArray }}{{ $_ := set $own.ingress .name (printf "0.0.0.0:%v" .port) }}{{ end -}}
{{- end -}}
{{- toYaml (mustMergeOverwrite $own (deepCopy .Values.config)) }}
{{- end }}

{{/* The configuration of one pod without hostNetwork, from "root" and "index". */}}
{{- define "meridian.podConfig" -}}
{{- $root := .root -}}
{{- $config := include "meridian.config" $root | fromYaml -}}
{{- $ports := include "meridian.podPorts" . | fromYaml -}}
{{- $seeds := $config.mesh.seeds | default list -}}
{{- range $other := without (until (int $root.Values.nodes.replicas)) .index -}}
{{- $port := (include "meridian.podPorts" (dict "root" $root "index" $other) | fromYaml).mesh -}}
{{- $seeds = append $seeds (printf "%s-%d.%s-mesh.%s.svc:%v" $root.Release.Name $other $root.Release.Name $root.Release.Namespace $port) -}}
{{- end -}}
{{- $_ := set $config.mesh "seeds" $seeds -}}
{{- $_ := set $config.mesh "listen" (printf "0.0.0.0:%v" $ports.mesh) -}}
{{- $_ := set $config.media "udp_port" $ports.mediaUDP -}}
{{- $_ := set $config.media "tcp_port" $ports.mediaTCP -}}
{{- if $root.Values.podURL }}{{ $_ := set $config.http "url" (include "meridian.podURL" .) }}{{ end -}}
{{- if $root.Values.podURL }}{{ $_ := merge $config.http (dict "shared_url" $root.Values.url) }}{{ end -}}
{{- if eq (include "meridian.network" $root) "LoadBalancer" -}}
{{- $address := (index $root.Values.loadBalancers.pods .index).address -}}
{{- $_ := set $config.mesh "advertise" (printf "%s:%v" $address $ports.mesh) -}}
{{- $_ := set $config.media "addresses" (list $address) -}}
{{- end -}}
{{- toYaml $config }}
{{- end }}

{{/* Pods restart when this changes. It does not depend on their number, so adding a pod leaves the others running. */}}
{{- define "meridian.checksum" -}}
{{- $text := include "meridian.config" . -}}
{{- if ne (include "meridian.network" .) "host" -}}
{{- $text = print $text .Values.podURL (include "meridian.podPorts" (dict "root" . "index" 0)) -}}
{{- range (.Values.loadBalancers).pods }}{{ $text = print $text " " .address }}{{ end -}}
{{- end -}}
{{- if .Values.restartOnSecretChange -}}
{{- $names := list .Values.secret -}}
{{- range .Values.env }}{{ $names = append $names ((.valueFrom).secretKeyRef).name }}{{ end -}}
{{- range .Values.envFrom }}{{ $names = append $names (.secretRef).name }}{{ end -}}
{{- range compact $names }}{{ $text = print $text (lookup "v1" "Secret" $.Release.Namespace . | dig "data" "" | toJson) }}{{ end -}}
{{- end -}}
{{- sha256sum $text }}
{{- end }}

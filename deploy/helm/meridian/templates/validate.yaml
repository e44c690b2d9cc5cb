{{- /* Refuses values that cannot work together. Helm renders templates in reverse order of their names, so this one comes first. */ -}}
{{- $v := .Values -}}
{{- $network := include "meridian.network" . -}}
{{- $replicas := int $v.nodes.replicas -}}
{{- $balancers := $v.loadBalancers | default dict -}}
{{- $public := $v.publicAddress | default dict -}}
{{- $config := $v.config | default dict -}}

{{- if and $public.find (eq $network "LoadBalancer") -}}
{{- fail "publicAddress.find: a pod would find the address by which it leaves, which is not that of its load balancer: turn it off, and list the addresses in loadBalancers.pods" -}}
{{- else if and $public.find (not $v.seeds) (not $public.stunServers) (not ($config.media).stun_servers) -}}
{{- fail "publicAddress.stunServers: pods of one cluster cannot tell each other their public addresses: name a STUN server, such as stun.example.org:3478" -}}
{{- else if and $public.stunServers (not $public.find) -}}
{{- fail "publicAddress.stunServers: set publicAddress.find to true, or remove the servers" -}}
{{- else if hasPrefix "public" (toString ($config.mesh).advertise) -}}
{{- fail "config.mesh.advertise: the chart sets this key: use publicAddress.find" -}}
{{- else if and (ne $network "LoadBalancer") (or $balancers.pods $balancers.annotations $balancers.class $balancers.splitProtocols) -}}
{{- fail "loadBalancers: set network to LoadBalancer, or remove these values" -}}
{{- else if and ($v.ingress).enabled $v.tlsSecret -}}
{{- fail "tlsSecret: behind an Ingress the nodes speak plain HTTP: name the certificate in ingress.tlsSecret, or turn the Ingress off" -}}
{{- else if and $v.tlsSecret (or (hasPrefix "ws://" $v.url) (hasPrefix "ws://" ($v.podURL | default ""))) -}}
{{- fail "url, podURL: with tlsSecret they begin with wss://" -}}
{{- end -}}

{{- if ($v.encoders).enabled -}}
{{- $e := $v.encoders -}}
{{- $balanced := eq (include "meridian.encoderServiceType" .) "LoadBalancer" -}}
{{- $listeners := include "meridian.encoderPorts" . | fromYamlArray -}}
{{- if not (regexMatch "^[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$" ($e.host | default "")) -}}
{{- fail "encoders.host: set the name by which encoders reach this region, such as live.example.org, without a scheme or a port" -}}
{{- else if not $listeners -}}
{{- fail "encoders.ports: none is open, and RTMPS needs tlsSecret: open one, or turn encoders off" -}}
{{- else if and $balanced (not $e.from) -}}
{{- fail "encoders.from: name the networks of your encoders, such as [203.0.113.0/24], or [0.0.0.0/0] for all" -}}
{{- else if and (not $balanced) $e.from -}}
{{- fail "encoders.from: only a load balancer enforces it: set encoders.service.type to LoadBalancer, or remove it and use the machines' firewall" -}}
{{- else if and (not $balanced) (or ($e.service).class ($e.service).address) -}}
{{- fail "encoders.service: set its type to LoadBalancer, or remove class and address" -}}
{{- end -}}
{{- range $key := list "rtmp" "rtmps" "srt" -}}
{{- if hasKey ($config.ingress | default dict) $key }}{{ fail (printf "config.ingress.%s: the Service for encoders would not match it: use encoders.ports.%s" $key $key) }}{{ end -}}
{{- end -}}
{{- $taken := dict (printf "TCP %v" $v.ports.http) "HTTP" -}}
{{- range until $replicas -}}
{{- $own := include "meridian.podPorts" (dict "root" $ "index" .) | fromYaml -}}
{{- $_ := merge $taken (dict (printf "UDP %v" $own.mesh) "the mesh" (printf "UDP %v" $own.mediaUDP) "media" (printf "TCP %v" $own.mediaTCP) "media") -}}
{{- end -}}
{{- range $listeners -}}
{{- $port := printf "%s %v" .protocol .port -}}
{{- if hasKey $taken $port }}{{ fail (printf "encoders.ports.%s: %s is the port of %s too: choose another" .name $port (get $taken $port)) }}{{ end -}}
{{- $_ := set $taken $port .name -}}
{{- end -}}
{{- $sealed := or $v.envFrom ($config.projects).seal_key -}}
{{- range $v.env }}{{ $sealed = or $sealed (eq .name "MERIDIAN_PROJECTS_SEAL_KEY") }}{{ end -}}
{{- if not $sealed -}}
{{- fail "encoders: the nodes need a key that encrypts stream keys: put 'openssl rand -hex 32' into a Secret, and set MERIDIAN_PROJECTS_SEAL_KEY from it by env or envFrom" -}}
{{- end -}}
{{- end -}}

{{- if eq $network "host" -}}
{{- if $v.podURL }}{{ fail "podURL: with network: host no Service leads to a single pod: set network to NodePort or LoadBalancer, or remove podURL" }}{{ end -}}
{{- else -}}

{{- if $v.edges.enabled -}}
{{- fail (printf "edges.enabled: with network: %s each pod needs a Service of its own, which an autoscaler does not create: raise nodes.replicas, or install the edges as another release with network: host, in a namespace that allows it" $network) -}}
{{- else if $v.mediaAddresses -}}
{{- fail (printf "mediaAddresses: with network: %s each pod has another address: remove them, and use publicAddress.find or loadBalancers.pods" $network) -}}
{{- else if and $v.podURL (not (regexMatch "^wss?://[^/]*[{]pod[}][^/]*$" $v.podURL)) -}}
{{- fail "podURL: write it with {pod} in the host name and without a path, such as wss://{pod}.call.example.org" -}}
{{- else if eq (lower (toString (($config.http).tls).mode)) "acme" -}}
{{- fail "config.http.tls.mode: no Service brings ACME's challenges to a pod: let cert-manager write a certificate, and name it in tlsSecret or ingress.tlsSecret" -}}
{{- else if and ($config.turn).enabled (not $v.podURL) -}}
{{- fail "config.turn.enabled: a node relays only to itself, and url leads to any pod: set podURL" -}}
{{- end -}}

{{- range $key, $way := dict
  "mesh.listen" "use ports.mesh or firstNodePort"
  "mesh.advertise" "use publicAddress.find or loadBalancers.pods"
  "media.addresses" "use publicAddress.find or loadBalancers.pods"
  "media.udp_port" "use ports.mediaUDP or firstNodePort"
  "media.tcp_port" "use ports.mediaTCP or firstNodePort"
  "http.listen" "use ports.http"
  "turn.host" "use podURL"
  "turn.udp_port" "remove it, or set network to host"
  "dns.listen" "remove it, and let nodes with network: host or outside Kubernetes answer DNS"
-}}
{{- $path := splitList "." $key -}}
{{- if hasKey (get $config (first $path) | default dict) (last $path) -}}
{{- fail (printf "config.%s: the Services of network: %s would not match it: %s" $key $network $way) -}}
{{- end -}}
{{- end -}}

{{- if eq $network "LoadBalancer" -}}
{{- $addresses := list -}}
{{- range $balancers.pods }}{{ $addresses = append $addresses .address }}{{ end -}}
{{- if lt (len $addresses) $replicas -}}
{{- fail (printf "loadBalancers.pods: %d pods need as many addresses, and it has %d: reserve one for each pod, and list them as [{address: 203.0.113.10}, …]" $replicas (len $addresses)) -}}
{{- else if ne (len (uniq $addresses)) (len $addresses) -}}
{{- fail "loadBalancers.pods: an address is listed twice: reserve one for each pod" -}}
{{- else if and $v.tlsSecret (eq (int $v.ports.mediaTCP) 443) -}}
{{- fail "ports.mediaTCP: with tlsSecret, port 443 of a load balancer carries HTTPS and TURN: choose another" -}}
{{- end -}}
{{- end -}}

{{- /* Helm deletes a pod's Services at once, while the pod still needs them to drain. 'helm template' sees no cluster, and skips this. */ -}}
{{- $next := printf "%s-%d" .Release.Name $replicas -}}
{{- if and .Release.IsUpgrade (lookup "v1" "Pod" .Release.Namespace $next) -}}
{{- fail (printf "nodes.replicas: pod %s would lose its Services before it has drained: run 'kubectl scale --namespace %s statefulset/%s --replicas %d', wait until the pod is gone, and upgrade again" $next .Release.Namespace .Release.Name $replicas) -}}
{{- end -}}

{{- end -}}

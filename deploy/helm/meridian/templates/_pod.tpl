{{/* The pod of a node. "disk" is the volume source of /var/lib/meridian, empty for a volume claim of the StatefulSet. */}}
{{- define "meridian.pod" -}}
{{- /* A node's name is its region and its pod's name: RELEASE-12 or RELEASE-edges-6d4cf56db6-abcde. */ -}}
{{- $name := add (len .root.Values.region) 1 (len .root.Release.Name) (ternary 23 3 (eq .component "edge")) -}}
{{- $network := include "meridian.network" .root -}}
{{- $host := eq $network "host" -}}
{{- $finds := (.root.Values.publicAddress).find -}}
{{- $encoders := include "meridian.encoderPorts" .root | fromYamlArray -}}
{{- $tls := has (lower (toString ((include "meridian.config" .root | fromYaml).http.tls).mode)) (list "files" "acme") -}}
{{- if gt $name 63 }}{{ fail (printf "with region %s and release %s, node names have %d characters; at most 63 are allowed: shorten one" .root.Values.region .root.Release.Name $name) }}{{ end -}}
metadata:
  labels:
    {{- include "meridian.labels" .root | nindent 4 }}
    app.kubernetes.io/component: {{ .component }}
  annotations:
    checksum/config: {{ include "meridian.checksum" .root }}
    prometheus.io/scrape: "true"
    prometheus.io/port: {{ .root.Values.ports.http | quote }}
    {{- if .root.Values.tlsSecret }}
    prometheus.io/scheme: https
    {{- end }}
spec:
  {{- if $host }}
  hostNetwork: true
  dnsPolicy: ClusterFirstWithHostNet
  {{- end }}
  automountServiceAccountToken: false
  # Time for the drain in preStop and for shutting down.
  terminationGracePeriodSeconds: {{ .grace }}
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    seccompProfile: {type: RuntimeDefault}
    {{- $ports := merge (include "meridian.podPorts" (dict "root" .root "index" 0) | fromYaml) (pick .root.Values.ports "http") }}
    {{- $lowest := min $ports.http $ports.mesh $ports.mediaUDP $ports.mediaTCP }}
    {{- range $encoders }}{{ $lowest = min $lowest .port }}{{ end }}
    {{- if and (not $host) (lt $lowest 1024) }}
    sysctls: # Every level of Pod Security allows this one.
      - {name: net.ipv4.ip_unprivileged_port_start, value: {{ quote $lowest }}}
    {{- end }}
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              {{- include "meridian.labels" .root | nindent 14 }}
  {{- with .root.Values.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .root.Values.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: meridian
      image: "{{ .root.Values.image.repository }}:{{ .root.Values.image.tag | default .root.Chart.AppVersion }}"
      imagePullPolicy: {{ .root.Values.image.pullPolicy }}
      args: [serve, --config, /etc/meridian/meridian.yaml]
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: HOST_IP
          valueFrom: {fieldRef: {fieldPath: status.hostIP}}
        - name: MERIDIAN_NODE_ID
          value: "{{ .root.Values.region }}-$(POD_NAME)"
        {{- if eq .component "edge" }}
        - name: MERIDIAN_NODE_EPHEMERAL
          value: "true"
        {{- end }}
        {{- if $finds }}
        - name: MERIDIAN_MESH_ADVERTISE
          value: public
        {{- else if $host }}
        - name: MERIDIAN_MESH_ADVERTISE
          value: "$(HOST_IP):{{ .root.Values.ports.mesh }}"
        {{- else if eq $network "NodePort" }}
        - name: MERIDIAN_MESH_ADVERTISE
          value: "$(HOST_IP)"
        - name: MERIDIAN_MEDIA_ADDRESSES
          value: "$(HOST_IP)"
        {{- end }}
        - name: MERIDIAN_HTTP_ADMIN_TOKEN
          valueFrom: {secretKeyRef: {name: {{ .root.Values.secret }}, key: admin-token}}
        {{- if not (toYaml .root.Values.env | contains "MERIDIAN_BACKUP_STORAGE_KEY") }}
        - name: MERIDIAN_BACKUP_STORAGE_KEY
          valueFrom: {secretKeyRef: {name: {{ .root.Values.secret }}, key: backup-key, optional: true}}
        {{- end }}
        {{- with .root.Values.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .root.Values.envFrom }}
      envFrom:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      ports:
        - {name: http, containerPort: {{ .root.Values.ports.http }}, protocol: TCP}
        {{- if ne $network "NodePort" }}
        - {name: mesh, containerPort: {{ .root.Values.ports.mesh }}, protocol: UDP}
        - {name: media, containerPort: {{ .root.Values.ports.mediaUDP }}, protocol: UDP}
        - {name: media-tcp, containerPort: {{ .root.Values.ports.mediaTCP }}, protocol: TCP}
        {{- end }}
        {{- range $encoders }}
        - {name: {{ .name }}, containerPort: {{ .port }}, protocol: {{ .protocol }}}
        {{- end }}
      readinessProbe:
        httpGet: {path: /readyz, port: http{{ if $tls }}, scheme: HTTPS{{ end }}}
        periodSeconds: 2
        {{- if $host }}
        failureThreshold: 1
        {{- else }}
        # kube-proxy forgets the UDP flows of a pod that is not ready, which would cut the calls of a draining one. So the pod stays ready
        # until it ends. The shared Service drops it as soon as it is deleted, whatever this probe says.
        failureThreshold: {{ add (div .grace 2) 2 }}
        {{- end }}
      livenessProbe:
        httpGet: {path: /healthz, port: http{{ if $tls }}, scheme: HTTPS{{ end }}}
        initialDelaySeconds: 60
        periodSeconds: 10
        failureThreshold: 6
      lifecycle:
        preStop:
          exec:
            command: [/meridian, drain, --config, /etc/meridian/meridian.yaml]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      resources:
        {{- toYaml .root.Values.resources | nindent 8 }}
      volumeMounts:
        - {name: config, mountPath: /etc/meridian/meridian.yaml, {{ if $host }}subPath: meridian.yaml{{ else }}subPathExpr: "$(POD_NAME).yaml"{{ end }}, readOnly: true}
        - {name: secret, mountPath: /etc/meridian/secret, readOnly: true}
        - {name: data, mountPath: /var/lib/meridian}
        {{- if .root.Values.tlsSecret }}
        - {name: tls, mountPath: /etc/meridian/tls, readOnly: true}
        {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ .root.Release.Name }}}
    - name: secret
      secret: {secretName: {{ .root.Values.secret }}, defaultMode: 0440}
    {{- with .root.Values.tlsSecret }}
    - name: tls
      secret: {secretName: {{ quote . }}, defaultMode: 0440}
    {{- end }}
    {{- if .disk }}
    - name: data
      {{- toYaml .disk | nindent 6 }}
    {{- end }}
{{- end }}

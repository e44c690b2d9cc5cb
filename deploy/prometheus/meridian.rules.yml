# Recording and alert rules of a mesh. Each alert's expression is a value, a comparison and a number; its page in docs/runbook explains
# it and says what to do. `make deploy-check` evaluates all expressions with a running mesh.
groups:
  - name: meridian
    rules:
      - record: meridian:link_rtt_seconds
        expr: meridian_cascade_link_rtt_seconds * on (instance) group_left (node, region) meridian_node_info
      - record: meridian:link_loss_ratio
        expr: meridian_cascade_link_loss_ratio * on (instance) group_left (node, region) meridian_node_info
      - record: meridian:link_bits_per_second
        expr: 8 * sum by (instance, peer, direction) (rate(meridian_cascade_bytes_total[1m])) * on (instance) group_left (node, region) meridian_node_info
      - record: meridian:client_bits_per_second
        expr: 8 * sum by (instance, direction) (rate(meridian_sfm_bytes_total[1m])) * on (instance) group_left (node, region) meridian_node_info
      - record: meridian:speech_opinion_score:p10
        expr: histogram_quantile(0.1, sum by (instance, le) (rate(meridian_node_speech_opinion_score_bucket[5m]))) * on (instance) group_left (node, region) meridian_node_info
      - record: meridian:speech_poor:ratio # 0 while nobody speaks
        expr: |
          (sum by (instance) (rate(meridian_node_speech_opinion_score_bucket{le="3.4"}[5m])) / (sum by (instance) (rate(meridian_node_speech_opinion_score_count[5m])) > 0)
            or 0 * sum by (instance) (meridian_node_speech_opinion_score_count)) * on (instance) group_left (node, region) meridian_node_info
      - record: meridian:joins_failed:ratio # 0 while nobody joins
        expr: |
          (sum by (instance) (rate(meridian_signal_joins_total{result=~"failed|upgrade|unavailable"}[5m])) / (sum by (instance) (rate(meridian_signal_joins_total[5m])) > 0)
            or 0 * sum by (instance) (meridian_signal_joins_total)) * on (instance) group_left (node, region) meridian_node_info

  - name: meridian-alerts
    rules:
      - alert: MeridianNodeDown
        expr: up{job="meridian"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: docs/runbook/node-down.md
      - alert: MeridianNoLeader
        expr: meridian_ownership_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader of the ownership group"
          runbook: docs/runbook/no-leader.md
      - alert: MeridianDoorShut
        expr: meridian_node_client_door_open == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "clients cannot reach {{ $labels.instance }} by {{ $labels.door }}"
          runbook: docs/runbook/door-shut.md
      - alert: MeridianLinkDown
        expr: meridian_cascade_link_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not reach {{ $labels.peer }}"
          runbook: docs/runbook/link-down.md
      - alert: MeridianLinkLossy
        expr: meridian:link_loss_ratio{stage="after"} > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the packets from {{ $labels.peer }} to {{ $labels.node }} are lost, after repair"
          runbook: docs/runbook/link-lossy.md
      - alert: MeridianLinkFull
        expr: meridian_cascade_link_withheld_flows > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} flows from {{ $labels.instance }} to {{ $labels.peer }} do not fit"
          runbook: docs/runbook/link-full.md
      - alert: MeridianSpeechPoor
        expr: meridian:speech_poor:ratio > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the speech at {{ $labels.node }} is poor"
          runbook: docs/runbook/speech-poor.md
      - alert: MeridianJoinsFail
        expr: meridian:joins_failed:ratio > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the joins at {{ $labels.node }} fail"
          runbook: docs/runbook/joins-fail.md
      - alert: MeridianNodeBusy
        expr: meridian_node_cpu_ratio > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its CPU"
          runbook: docs/runbook/node-busy.md
      - alert: MeridianCertificateEnds
        expr: (meridian_admission_certificate_expiry_timestamp_seconds - time()) / 3600 < 24
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The mesh certificate of {{ $labels.instance }} expires in {{ $value }} hours and is not renewed"
          runbook: docs/runbook/certificate-ends.md
      - alert: MeridianNodeWarns
        expr: meridian_node_warning == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs attention: {{ $labels.about }}"
          runbook: docs/runbook/node-warns.md
      - alert: MeridianNodeInTrouble
        expr: meridian_node_warning == 2
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} needs attention soon: {{ $labels.about }}"
          runbook: docs/runbook/node-warns.md
      - alert: MeridianClientCertificateEnds
        expr: (meridian_client_certificate_expiry_timestamp_seconds - time()) / 86400 < 7
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} for clients expires in less than a week and is not renewed, or there is none"
          runbook: docs/runbook/client-certificate.md
      - alert: MeridianWebhooksDropped
        expr: sum by (instance) (increase(meridian_webhook_dropped_total{reason!="no_receiver"}[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has dropped webhook events that their receiver did not take"
          runbook: docs/runbook/webhooks-dropped.md
      - alert: MeridianDrainStuck
        expr: meridian_node_draining * meridian_node_participants > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drains and still has {{ $value }} participants"
          runbook: docs/runbook/drain-stuck.md

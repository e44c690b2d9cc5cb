version: v2
managed:
  enabled: true
  override:
    - file_option: go_package
      path: meridian/gossip/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/gossippb
    - file_option: go_package
      path: meridian/ownership/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/ownershippb
    - file_option: go_package
      path: meridian/directory/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/directorypb
    - file_option: go_package
      path: meridian/cascade/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/cascadepb
    - file_option: go_package
      path: meridian/admission/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/admissionpb
    - file_option: go_package
      path: meridian/challenge/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/challengepb
    - file_option: go_package
      path: meridian/survey/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/surveypb
    - file_option: go_package
      path: meridian/knock/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/knockpb
    - file_option: go_package
      path: meridian/revocation/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/revocationpb
    - file_option: go_package
      path: meridian/webhook/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/webhookpb
    - file_option: go_package
      path: meridian/agents/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/agentspb
    - file_option: go_package
      path: meridian/handover/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/handoverpb
    - file_option: go_package
      path: meridian/cluster/v1
      value: github.com/meridian-sfu/meridian/internal/meshpb/clusterpb
plugins:
  - local: protoc-gen-go
    out: .
    opt:
      - module=github.com/meridian-sfu/meridian

# Scrapes every node of a mesh. Only addresses are needed: nodes report their names and regions themselves (meridian_node_info).
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [meridian.rules.yml]

scrape_configs:
  - job_name: meridian
    scheme: https # http, and port 7880, for nodes without http.tls
    authorization: {credentials_file: admin-token} # http.admin_token; not needed within a private network
    static_configs:
      - targets: [us-east-1.example.org:443, eu-west-1.example.org:443, ap-south-1.example.org:443]

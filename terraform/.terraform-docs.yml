# make terraform-docs writes the tables between the marks in each README.
formatter: markdown table
sections:
  show: [inputs, outputs]
settings:
  anchor: false
  escape: false
  html: false
  required: true
  sensitive: true
  lockfile: false
sort:
  enabled: true
  by: required
output:
  file: README.md
  mode: inject
  template: |-
    <!-- BEGIN_TF_DOCS -->
    {{ .Content }}
    <!-- END_TF_DOCS -->

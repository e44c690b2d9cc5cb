# The providers tls and random need no account, so these are the real ones. check/boot joins machines with what they make.

variables {
  regions = ["eu-west", "us-east"]
}

run "first" {
  assert {
    condition     = flatten(regexall("-----BEGIN ([A-Z ]+)-----", output.issuer)) == ["CERTIFICATE", "CERTIFICATE", "PRIVATE KEY"] && strcontains(output.issuer, output.ca["ca.crt"])
    error_message = "the issuer is its certificate, the CA's, and its key"
  }
  assert {
    condition     = !strcontains(output.issuer, output.ca["ca.key"])
    error_message = "the CA's key stays off the nodes"
  }
  assert {
    condition     = length(distinct([for t in values(output.join_tokens) : regex("^mjt2(?:\\.[A-Za-z0-9+/=]+){3}$", t)])) == 2
    error_message = "each region has a token of its own, on one line"
  }
  assert {
    condition     = length(output.api_keys.app) >= 32 && output.admin_token != output.api_keys.app
    error_message = "the secrets are long, and differ"
  }
  assert {
    condition     = length(output.seal_key) >= 32 && output.seal_key != output.admin_token
    error_message = "the seal key is long, and no other secret"
  }
}

run "another_region" {
  variables {
    before  = run.first
    regions = ["ap-south", "us-east"]
  }

  assert {
    condition     = output.issuer == var.before.issuer && output.join_tokens["us-east"] == var.before.join_tokens["us-east"] && output.api_keys == var.before.api_keys
    error_message = "regions come and go without a change for the others"
  }
}

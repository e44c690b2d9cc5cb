# The platform for calls, and credentials that Terraform makes.

variables {
  domain      = "mesh.example.org"
  binary      = { amd64 = { url = "https://example.org/meridian", sha256 = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" } }
  regions     = [{ name = "eu-west", cloud = "aws", location = "eu-west-1", nodes = 2 }, { name = "us-east", cloud = "gcp", location = "us-east4" }]
  credentials = { issuer = "hidden-issuer", join_tokens = { eu-west = "hidden-token-1", us-east = "hidden-token-2" }, api_keys = { app = "hidden-api" }, admin_token = "hidden-admin", seal_key = "hidden-seal" }
  database    = { url = "postgres://meridian:hidden-password@db.example.org/meridian" }
  push = {
    hosts = ["https://a.example.org", "https://b.example.org"]
    apns  = { key = "-----BEGIN PRIVATE KEY-----\nhidden-apns\n", key_id = "K", team_id = "T", topic = "org.example.app" }
    fcm   = { credentials = "{\"private_key\": \"hidden-fcm\"}" }
  }
  oidc            = { issuer = "https://id.example.org", client_id = "page", client_secret = "hidden-\"$HOME`id`\\'" }
  webhooks        = [{ url = "https://app.example.org/hidden-hook" }, { url = "https://b.example.org", key = "app" }]
  secret_settings = { "recording.storage.key" = "hidden-storage" }
}

run "secrets_are_in_the_store" {
  command = plan

  assert {
    condition     = !anytrue([for text in values(output.user_data) : strcontains(text, "hidden")])
    error_message = "no secret is in the user data"
  }
  assert {
    condition     = keys(output.secrets["eu-west"]) == ["apns.p8", "environment", "fcm.json", "issuer.pem", "join-token", "keys.yaml", "manifest-eu-west-1", "manifest-eu-west-2"]
    error_message = "secrets: ${nonsensitive(jsonencode(keys(output.secrets["eu-west"])))}"
  }
  assert {
    condition     = strcontains(base64decode(output.secrets["us-east"]["apns.p8"].value), "hidden-apns") && output.secrets["us-east"]["fcm.json"].id == "meridian-us-east-fcm-json"
    error_message = "keys for push are files"
  }
  assert {
    condition     = output.files["eu-west-2"]["/etc/meridian/join-token"] == "hidden-token-1\n" && output.files["eu-west-1"]["/etc/meridian/issuer.pem"] == "hidden-issuer"
    error_message = "credentials take the place of issuer and join_tokens"
  }
  assert {
    condition     = base64decode(output.secrets["us-east"]["environment"].value) == <<-EOT
      MERIDIAN_HTTP_ADMIN_TOKEN=hidden-admin
      MERIDIAN_AUTH_OIDC_CLIENT_ID="page"
      MERIDIAN_AUTH_OIDC_CLIENT_SECRET="hidden-\"\$HOME\`id\`\\'"
      MERIDIAN_AUTH_OIDC_ISSUER="https://id.example.org"
      MERIDIAN_CALLS_DATABASE="postgres://meridian:hidden-password@db.example.org/meridian"
      MERIDIAN_CALLS_PUSH_APNS_KEY_FILE="/etc/meridian/apns.p8"
      MERIDIAN_CALLS_PUSH_APNS_KEY_ID="K"
      MERIDIAN_CALLS_PUSH_APNS_TEAM_ID="T"
      MERIDIAN_CALLS_PUSH_APNS_TOPIC="org.example.app"
      MERIDIAN_CALLS_PUSH_FCM_CREDENTIALS_FILE="/etc/meridian/fcm.json"
      MERIDIAN_CALLS_PUSH_HOSTS="https://a.example.org,https://b.example.org"
      MERIDIAN_PROJECTS_SEAL_KEY="hidden-seal"
      MERIDIAN_RECORDING_STORAGE_KEY="hidden-storage"
      MERIDIAN_WEBHOOKS="[{\"url\":\"https://app.example.org/hidden-hook\"},{\"key\":\"app\",\"url\":\"https://b.example.org\"}]"
    EOT
    error_message = "environment: ${nonsensitive(base64decode(output.secrets["us-east"]["environment"].value))}"
  }
}

run "own_keys_take_the_place_of_the_credentials" {
  command = plan
  variables {
    api_keys    = { mine = "ssssssssssssssssssssssssssssssss" }
    admin_token = "tttttttttttttttt"
    webhooks    = []
  }

  assert {
    condition     = keys(output.api_keys) == tolist(["mine"]) && startswith(output.files["eu-west-1"]["/etc/meridian/environment"], "MERIDIAN_HTTP_ADMIN_TOKEN=tttttttttttttttt\n")
    error_message = "api_keys and admin_token come first"
  }
}

run "two_cas" {
  command = plan
  variables {
    issuer = "-----BEGIN CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----"
  }
  expect_failures = [var.issuer]
}

run "region_without_token" {
  command = plan
  variables {
    regions = [{ name = "ap-south", cloud = "aws", location = "ap-south-1" }]
  }
  expect_failures = [var.credentials]
}

run "database_of_another_kind" {
  command = plan
  variables {
    database = { url = "mysql://db.example.org" }
  }
  expect_failures = [var.database]
}

run "database_twice" {
  command = plan
  variables {
    settings = { calls = { database = "postgres://db.example.org" } }
  }
  expect_failures = [var.database]
}

run "name_of_a_key_file" {
  command = plan
  variables {
    push = { apns = { key = "AuthKey.p8", key_id = "K", team_id = "T", topic = "app" } }
  }
  expect_failures = [var.push]
}

run "file_of_an_android_app" {
  command = plan
  variables {
    push = { fcm = { credentials = "{\"project_info\": {}}" } }
  }
  expect_failures = [var.push]
}

run "discovery_url_as_issuer" {
  command = plan
  variables {
    oidc = { issuer = "https://id.example.org/.well-known/openid-configuration", client_id = "page" }
  }
  expect_failures = [var.oidc]
}

run "webhook_without_scheme" {
  command = plan
  variables {
    webhooks = [{ url = "app.example.org" }]
  }
  expect_failures = [var.webhooks]
}

run "webhook_with_unknown_key" {
  command = plan
  variables {
    webhooks = [{ url = "https://app.example.org", key = "other" }]
  }
  expect_failures = [var.webhooks]
}

run "variable_as_key" {
  command = plan
  variables {
    secret_settings = { MERIDIAN_LOG_LEVEL = "debug" }
  }
  expect_failures = [var.secret_settings]
}

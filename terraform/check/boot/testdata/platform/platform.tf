variable "platform" {
  type      = any
  sensitive = true
}

variable "log_level" {
  default = "info"
}

variable "ssh_authorized_keys" {
  default = []
}

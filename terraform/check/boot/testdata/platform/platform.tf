variable "platform" {
  type      = any
  sensitive = true
}

variable "log_level" {
  default = "info"
}

# What terraform.ts applies: all four kinds of resources that the provider has.
terraform {
  required_providers {
    kafka = { source = "Mongey/kafka" }
  }
}

variable "servers" { type = list(string) }
variable "password" { type = string }
variable "is_changed" { type = bool }

provider "kafka" {
  bootstrap_servers = var.servers
  tls_enabled       = false
  sasl_mechanism    = "scram-sha512"
  sasl_username     = "terraform"
  sasl_password     = var.password
}

locals {
  topics = {
    "orders.new"    = { "compression.type" = "lz4", "retention.ms" = var.is_changed ? "3600000" : "86400000" }
    "orders.secret" = { "compression.type" = "gzip", "max.message.bytes" = "10485760" }
    "prices"        = { "compression.type" = "zstd", "cleanup.policy" = "compact" }
  }
  acls = {
    orders  = { user = "billing", may = "Allow", do = "Read", type = "Topic", name = "orders.", is_prefix = true }
    secret  = { user = "billing", may = "Deny", do = "All", type = "Topic", name = "orders.secret" }
    group   = { user = "billing", may = "Allow", do = "Read", type = "Group", name = "invoices" }
    prices  = { user = "*", may = "Allow", do = "Read", type = "Topic", name = "prices", host = "127.0.0.0/8" }
    remote  = { user = "shop", may = "Allow", do = "All", type = "Topic", name = "*", host = "10.0.0.7" }
    id      = { user = "shop", may = "Allow", do = "Write", type = "TransactionalID", name = "shop-", is_prefix = true }
    cluster = { user = "shop", may = "Allow", do = "Describe", type = "Cluster", name = "kafka-cluster" }
  }
  quotas = {
    user              = { type = "user", name = "billing" }
    default-user      = { type = "user", name = null }
    client-id         = { type = "client-id", name = "importer" }
    default-client-id = { type = "client-id", name = null }
  }
}

resource "kafka_topic" "all" {
  for_each           = local.topics
  name               = each.key
  partitions         = var.is_changed && each.key == "orders.new" ? 3 : 2
  replication_factor = 3
  config             = merge(each.value, { "segment.bytes" = "16777216" })
}

resource "kafka_user_scram_credential" "all" {
  for_each         = { billing = "SCRAM-SHA-512", shop = "SCRAM-SHA-256" }
  username         = each.key
  scram_mechanism  = each.value
  scram_iterations = var.is_changed ? 8192 : 4096
  password         = var.password
}

resource "kafka_quota" "all" {
  for_each    = local.quotas
  entity_type = each.value.type
  entity_name = each.value.name
  config      = { producer_byte_rate = 1048576, consumer_byte_rate = var.is_changed ? 4194304 : 2097152 }
}

resource "kafka_acl" "all" {
  for_each                     = local.acls
  acl_principal                = "User:${each.value.user}"
  acl_permission_type          = each.value.may
  acl_operation                = each.value.do
  acl_host                     = try(each.value.host, "*")
  resource_type                = each.value.type
  resource_name                = each.value.name
  resource_pattern_type_filter = try(each.value.is_prefix, false) ? "Prefixed" : "Literal"
}

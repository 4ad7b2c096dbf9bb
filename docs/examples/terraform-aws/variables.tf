variable "name" {
  description = "The prefix of all resource names, and the tag value that auto-join looks for."
  type        = string
  default     = "serai"

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{0,23}$", var.name))
    error_message = "Use up to 24 lowercase letters, digits and hyphens."
  }
}

variable "region" {
  description = "The AWS region."
  type        = string
  default     = "us-east-1"
}

variable "package" {
  description = "The path of the file that `make deb` wrote."
  type        = string
}

variable "certificates" {
  description = "The directory in which `serai tls ca create` and `serai tls cert create` ran."
  type        = string
  default     = "certificates"
}

variable "gossip_key" {
  description = "The output of `serai operator gossip keyring generate`."
  type        = string
  sensitive   = true

  validation {
    condition     = can(regex("^[A-Za-z0-9+/]{43}=$", var.gossip_key))
    error_message = "Use the output of `serai operator gossip keyring generate`."
  }
}

variable "ssh_public_key" {
  description = "The path of the public key that may log in to all machines."
  type        = string
  default     = "~/.ssh/id_ed25519.pub"
}

variable "allowed_cidrs" {
  description = "The networks that may reach SSH and the HTTP API, for example [\"203.0.113.7/32\"]."
  type        = list(string)
}

variable "server_count" {
  description = "The number of servers."
  type        = number
  default     = 3

  validation {
    condition     = contains([1, 3, 5], var.server_count)
    error_message = "Use 1, 3 or 5 servers."
  }
}

variable "client_count" {
  description = "The number of clients."
  type        = number
  default     = 3
}

variable "server_instance_type" {
  description = "The instance type of the servers."
  type        = string
  default     = "t3.small"
}

variable "client_instance_type" {
  description = "The instance type of the clients."
  type        = string
  default     = "t3.medium"
}

variable "ami" {
  description = "An image with cloud-init and curl on which the package installs. The default is the newest Debian 12."
  type        = string
  default     = null
}

variable "environment" {
  description = "Variables for the installation and the agent, such as https_proxy or AWS_ENDPOINT_URL."
  type        = map(string)
  default     = {}
}

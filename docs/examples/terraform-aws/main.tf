# Three servers and three clients with mutual TLS, gossip encryption, ACLs and auto-join. See docs/integrate/cloud.md.

terraform {
  required_version = ">= 1.5"

  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = ">= 5.100, < 7"
    }
  }
}

provider "aws" {
  region = var.region
}

data "aws_ami" "debian" {
  count       = var.ami == null ? 1 : 0
  most_recent = true
  owners      = ["136693071363"]

  filter {
    name   = "name"
    values = ["debian-12-amd64-*"]
  }
}

locals {
  roles = toset(["server", "client"])

  machines = merge(
    { for index in range(var.server_count) : "server-${index + 1}" => { role = "server", index = index } },
    { for index in range(var.client_count) : "client-${index + 1}" => { role = "client", index = index } },
  )
}

resource "aws_key_pair" "operator" {
  key_name_prefix = "${var.name}-"
  public_key      = trimspace(file(pathexpand(var.ssh_public_key)))
}

resource "aws_instance" "machine" {
  for_each = local.machines

  ami                    = coalesce(var.ami, one(data.aws_ami.debian[*].id))
  instance_type          = each.value.role == "server" ? var.server_instance_type : var.client_instance_type
  subnet_id              = element(aws_subnet.public[*].id, each.value.index)
  vpc_security_group_ids = [aws_security_group.cluster.id]
  iam_instance_profile   = aws_iam_instance_profile.agent[each.value.role].name
  key_name               = aws_key_pair.operator.key_name

  # It holds no secret: the machine fetches its keys with its role.
  user_data = templatefile("${path.module}/user-data.yaml.tftpl", {
    install = file("${path.module}/install.sh")
    agent = templatefile("${path.module}/serai.hcl.tftpl", {
      name         = each.key
      role         = each.value.role
      server_count = var.server_count
      join         = "provider=aws region=${var.region} tag_key=serai-server tag_value=${var.name}"
    })
    environment = merge(var.environment, { AWS_REGION = var.region })
    bucket      = aws_s3_bucket.files.id
    files       = [for key in keys(local.files) : key if startswith(key, "${each.value.role}/")]
  })

  metadata_options {
    http_endpoint = "enabled"
    http_tokens   = "required"
    # Tasks in bridge networks are one hop further, and get no session.
    http_put_response_hop_limit = 1
  }

  root_block_device {
    volume_type = "gp3"
    volume_size = 20
    encrypted   = true
  }

  tags = merge({ Name = "${var.name}-${each.key}" }, each.value.role == "server" ? { serai-server = var.name } : {})

  lifecycle {
    # Either would replace or restart all servers at once. Use `terraform apply -replace` on one at a time.
    ignore_changes = [ami, user_data]
  }

  depends_on = [aws_s3_object.package, aws_s3_object.file, aws_iam_role_policy.agent, aws_route_table_association.public]
}

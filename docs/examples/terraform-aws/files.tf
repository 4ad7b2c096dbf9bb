# The package and the keys, in a private bucket. A machine's role can read the package and its own directory.

locals {
  # By object key. What follows the role is the path below /etc/serai.d. The CA's key stays on this computer.
  files = {
    "server/tls/ca.pem"        = file("${var.certificates}/nomad-agent-ca.pem")
    "server/tls/agent.pem"     = file("${var.certificates}/global-server-nomad.pem")
    "server/tls/agent-key.pem" = sensitive(file("${var.certificates}/global-server-nomad-key.pem"))
    "server/tls/cli.pem"       = file("${var.certificates}/global-cli-nomad.pem")
    "server/tls/cli-key.pem"   = sensitive(file("${var.certificates}/global-cli-nomad-key.pem"))
    "server/gossip.hcl"        = "server {\n  encrypt = \"${var.gossip_key}\"\n}\n"
    "client/tls/ca.pem"        = file("${var.certificates}/nomad-agent-ca.pem")
    "client/tls/agent.pem"     = file("${var.certificates}/global-client-nomad.pem")
    "client/tls/agent-key.pem" = sensitive(file("${var.certificates}/global-client-nomad-key.pem"))
  }
}

resource "aws_s3_bucket" "files" {
  bucket_prefix = "${var.name}-"
}

resource "aws_s3_bucket_public_access_block" "files" {
  bucket                  = aws_s3_bucket.files.id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

resource "aws_s3_object" "package" {
  bucket      = aws_s3_bucket.files.id
  key         = "serai.deb"
  source      = var.package
  source_hash = filesha256(var.package)
}

resource "aws_s3_object" "file" {
  for_each = toset(keys(local.files))
  bucket   = aws_s3_bucket.files.id
  key      = each.key
  content  = local.files[each.key]
}

resource "aws_iam_role" "agent" {
  for_each    = local.roles
  name_prefix = "${var.name}-${each.key}-"

  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ec2.amazonaws.com" } }]
  })
}

resource "aws_iam_role_policy" "agent" {
  for_each = local.roles
  role     = aws_iam_role.agent[each.key].id

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      { Effect = "Allow", Action = "ec2:DescribeInstances", Resource = "*" },
      {
        Effect   = "Allow"
        Action   = "s3:GetObject"
        Resource = ["${aws_s3_bucket.files.arn}/serai.deb", "${aws_s3_bucket.files.arn}/${each.key}/*"]
      },
    ]
  })
}

resource "aws_iam_instance_profile" "agent" {
  for_each    = local.roles
  name_prefix = "${var.name}-${each.key}-"
  role        = aws_iam_role.agent[each.key].name
}

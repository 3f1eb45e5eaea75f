terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

variable "endpoint" { type = string }

# Whether the broker runs with --volumes-encrypted. One with keys refuses the attributes of encryption otherwise.
variable "encrypted" { default = false }

# Without skip_credentials_validation and skip_requesting_account_id: the provider asks the broker's STS.
provider "aws" {
  region                  = "eu-west-1"
  skip_metadata_api_check = true

  endpoints {
    sqs = var.endpoint
    sns = var.endpoint
    sts = var.endpoint
  }
}

data "aws_caller_identity" "current" {}

# Each resource that Terraform can update in place differs between the steps 1 and 2.
variable "step" {
  type = number
}

variable "pki" {
  description = "the folder with the certificates"
}

locals {
  first = var.step == 1
  role  = "arn:aws:iam::123456789012:role/unused"
  tags  = local.first ? { site = "north/1 + 2", old = "" } : { site = "south", new = "a=b" }
}

resource "aws_iot_thing_type" "lamp" {
  name = "lamp"
  tags = local.tags
  properties {
    description           = "Street lamps"
    searchable_attributes = ["street", "model"]
  }
}

resource "aws_iot_thing_type" "plain" {
  name       = "plain"
  deprecated = !local.first
}

resource "aws_iot_thing" "lamp" {
  name            = "lamp-1"
  thing_type_name = local.first ? aws_iot_thing_type.lamp.name : null
  attributes      = local.first ? { street = "high", model = "a" } : { street = "low" }
}

resource "aws_iot_thing" "plain" {
  name       = "plain"
  attributes = local.first ? { temporary = "yes" } : {}
}

resource "aws_iot_thing_group" "city" {
  name = "city"
}

resource "aws_iot_thing_group" "street" {
  name              = "street"
  parent_group_name = aws_iot_thing_group.city.name
  tags              = local.tags
  properties {
    description = "Step ${var.step}"
    attribute_payload {
      attributes = local.first ? { lit = "yes" } : { dimmed = "yes" }
    }
  }
}

resource "aws_iot_thing_group" "emptied" {
  name = "emptied"
  dynamic "properties" {
    for_each = local.first ? [1] : []
    content {
      attribute_payload {
        attributes = { temporary = "yes" }
      }
    }
  }
}

resource "aws_iot_thing_group_membership" "lamp" {
  thing_name             = aws_iot_thing.lamp.name
  thing_group_name       = aws_iot_thing_group.street.name
  override_dynamic_group = true
}

resource "aws_iot_certificate" "issued" {
  active = local.first
}

resource "aws_iot_certificate" "foreign" {
  active          = true
  certificate_pem = file("${var.pki}/foreign.crt")
}

resource "aws_iot_certificate" "signed" {
  active          = true
  certificate_pem = file("${var.pki}/signed.crt")
  ca_pem          = aws_iot_ca_certificate.verified.ca_certificate_pem
}

resource "aws_iot_ca_certificate" "verified" {
  active                       = true
  allow_auto_registration      = local.first
  ca_certificate_pem           = file("${var.pki}/factory.crt")
  verification_certificate_pem = file("${var.pki}/proof.crt")
  tags                         = local.tags
}

resource "aws_iot_ca_certificate" "sni" {
  active                  = local.first
  allow_auto_registration = true
  certificate_mode        = "SNI_ONLY"
  ca_certificate_pem      = file("${var.pki}/supplier.crt")
}

resource "aws_iot_policy" "lamps" {
  name = "lamps"
  tags = local.tags
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect   = "Allow"
      Action   = local.first ? ["iot:Connect"] : ["iot:Connect", "iot:Publish"]
      Resource = "*"
    }]
  })
}

resource "aws_iot_policy_attachment" "certificate" {
  policy = aws_iot_policy.lamps.name
  target = aws_iot_certificate.issued.arn
}

resource "aws_iot_policy_attachment" "group" {
  policy = aws_iot_policy.lamps.name
  target = aws_iot_thing_group.street.arn
}

resource "aws_iot_thing_principal_attachment" "shared" {
  thing     = aws_iot_thing.lamp.name
  principal = aws_iot_certificate.issued.arn
}

resource "aws_iot_thing_principal_attachment" "exclusive" {
  thing                = aws_iot_thing.plain.name
  principal            = aws_iot_certificate.foreign.arn
  thing_principal_type = "EXCLUSIVE_THING"
}

resource "aws_iot_provisioning_template" "lamps" {
  name                  = "lamps"
  description           = "Step ${var.step}"
  enabled               = local.first
  provisioning_role_arn = local.role
  tags                  = local.tags
  template_body = jsonencode({
    Parameters = { Serial = { Type = "String" } }
    Resources = {
      thing = {
        Type = "AWS::IoT::Thing"
        Properties = {
          ThingName        = { Ref = "Serial" }
          AttributePayload = { step = tostring(var.step) }
        }
      }
      certificate = {
        Type       = "AWS::IoT::Certificate"
        Properties = { CertificateId = { Ref = "AWS::IoT::Certificate::Id" }, Status = "Active" }
      }
      policy = {
        Type       = "AWS::IoT::Policy"
        Properties = { PolicyName = aws_iot_policy.lamps.name }
      }
    }
  })
}

resource "aws_iot_topic_rule" "dark" {
  name        = "dark"
  description = "Step ${var.step}"
  enabled     = true
  sql         = "SELECT lux, ${var.step} AS step FROM 'lamps/+' WHERE lux < 10"
  sql_version = "2016-03-23"
  tags        = local.tags
  republish {
    topic    = "dark/$${topic(2)}"
    qos      = 1
    role_arn = local.role
  }
  error_action {
    republish {
      topic    = "errors"
      role_arn = local.role
    }
  }
}

# No message matches this rule.
resource "aws_iot_topic_rule" "services" {
  name        = "services"
  enabled     = local.first
  sql         = "SELECT * FROM 'unused'"
  sql_version = "2016-03-23"
  sns {
    target_arn = "arn:aws:sns:us-east-1:123456789012:lamps"
    role_arn   = local.role
  }
  lambda {
    function_arn = "arn:aws:lambda:us-east-1:123456789012:function:lamps"
  }
  sqs {
    queue_url  = "https://127.0.0.1/123456789012/lamps"
    use_base64 = false
    role_arn   = local.role
  }
  http {
    url = "https://127.0.0.1/lamps/$${clientid()}"
    http_header {
      key   = "X-Lamp"
      value = "$${topic()}"
    }
  }
}

resource "aws_iot_topic_rule" "empty" {
  name        = "empty"
  enabled     = !local.first
  sql         = "SELECT * FROM 'unused'"
  sql_version = "2016-03-23"
}

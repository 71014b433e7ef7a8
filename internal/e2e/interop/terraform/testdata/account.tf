data "aws_iot_endpoint" "data" {
  endpoint_type = "iot:Data-ATS"
}

data "aws_iot_registration_code" "code" {}

output "endpoint" {
  value = data.aws_iot_endpoint.data.endpoint_address
}

output "registration_code" {
  value = data.aws_iot_registration_code.code.registration_code
}

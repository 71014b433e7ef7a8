// Package terraform tests the built broker with Terraform and its AWS provider. They come from
// conda-forge, take more than 1 GB and start slowly, so the test belongs to the long tier.
package terraform

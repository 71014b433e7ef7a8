// Package integration tests whole nodes with keys that tpm2-openssl has made in swtpm.
package integration

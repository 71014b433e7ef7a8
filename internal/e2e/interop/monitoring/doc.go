// Package monitoring has Debian's Prometheus read the numbers of the built binary, with the files
// of contrib/monitoring. Each expression of the dashboard and of the alert rules must find
// something. The package has only tests.
package monitoring

// Package host finds the names and addresses of this machine, without DNS queries.
package host

import (
	"net"
	"os"
	"slices"
	"strings"
)

// Names returns the host name, its first label, and its name in multicast DNS, in lower case.
func Names() []string {
	name, err := os.Hostname()
	if err != nil || name == "" {
		return nil
	}
	name = strings.ToLower(name)
	short, _, _ := strings.Cut(name, ".")
	return slices.Compact([]string{short, name, short + ".local"})
}

// Addresses returns the IP addresses that are neither loopback nor link-local.
func Addresses() ([]string, error) {
	found, err := net.InterfaceAddrs()
	var all []string
	for _, a := range found {
		if network, ok := a.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			all = append(all, network.IP.String())
		}
	}
	return all, err
}

package sigv4

import "strings"

// Host returns the usual host of one of AWS's services in a region.
func Host(service, region string) string {
	host := service + "." + region + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		return host + ".cn"
	}
	return host
}

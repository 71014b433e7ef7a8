package otlp

import (
	"cmp"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"

	resource "go.opentelemetry.io/proto/slim/otlp/resource/v1"
)

// resourceOf describes this broker. The variables OTEL_RESOURCE_ATTRIBUTES and OTEL_SERVICE_NAME
// have priority, as in other programs.
func resourceOf(version string) *resource.Resource {
	all := map[string]string{"service.name": "unio", "service.version": version}
	if host, err := os.Hostname(); err == nil {
		all["host.name"] = host
	}
	for pair := range strings.SplitSeq(os.Getenv("OTEL_RESOURCE_ATTRIBUTES"), ",") {
		key, value, found := strings.Cut(pair, "=")
		key = strings.TrimSpace(key)
		value, err := url.PathUnescape(strings.TrimSpace(value))
		if found && key != "" && err == nil {
			all[key] = value
		}
	}
	all["service.name"] = cmp.Or(os.Getenv("OTEL_SERVICE_NAME"), all["service.name"])
	r := new(resource.Resource)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		r.Attributes = append(r.Attributes, text(valid(key), all[key]))
	}
	return r
}

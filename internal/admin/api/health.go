package api

import (
	"fmt"
	"net/http"

	"github.com/uniomq/unio/internal/admin"
)

// mountHealth adds the pages that a supervisor asks. /healthz says that the process answers, and
// /readyz that clients are served, too.
func mountHealth(a *admin.API, ready func() error) {
	healthy := func() error { return nil }
	for path, check := range map[string]func() error{"/healthz": healthy, "/readyz": ready} {
		a.Handle("GET "+path, "", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			if err := check(); err != nil {
				w.WriteHeader(http.StatusServiceUnavailable)
				fmt.Fprintln(w, err)
				return
			}
			fmt.Fprintln(w, "ok")
		}))
	}
}

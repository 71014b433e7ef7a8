package aclrefresh_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestTheRefreshOfOneUserEndsItsProblem(t *testing.T) {
	t.Parallel()
	var status atomic.Int64
	status.Store(http.StatusOK)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(int(status.Load()))
	}))
	defer web.Close()
	socket := filepath.Join(testenv.ShortDir(t), "admin")
	server, err := unio.New(servertest.Configure(t, "auth_http_reply status",
		"auth_http_url "+web.URL, "auth_http_acl_url "+web.URL, "admin_listener 0 "+socket), nil)
	servertest.Run(t, server, err)
	site{t, server}.login("joe", 0).Subscribe("t", 1)
	admin, err := client.New(client.Options{Socket: socket})
	if err != nil {
		t.Fatal(err)
	}
	for _, answer := range []int64{http.StatusInternalServerError, http.StatusOK} {
		status.Store(answer)
		var all struct{ Items []api.Finding }
		err := admin.Do(t.Context(), "POST", "/acl/refresh", url.Values{"user": {"joe"}}, nil, nil)
		if err == nil {
			err = admin.Do(t.Context(), "GET", "/problems", nil, nil, &all)
		}
		listed := slices.ContainsFunc(all.Items,
			func(f api.Finding) bool { return strings.Contains(f.Text, "ACL refresh") })
		if err != nil || listed != (answer != http.StatusOK) {
			t.Errorf("after status %d: %v, %+v", answer, err, all.Items)
		}
	}
}

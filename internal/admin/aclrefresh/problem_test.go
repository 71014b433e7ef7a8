package aclrefresh_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/uniotest"
)

func TestTheRefreshOfOneUserEndsItsProblem(t *testing.T) {
	t.Parallel()
	var status atomic.Int64
	status.Store(http.StatusOK)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(int(status.Load()))
	}))
	defer web.Close()
	cfg := nodetest.OnSocket(t, "allow_anonymous false", "auth_http_reply status",
		"auth_http_url "+web.URL, "auth_http_acl_url "+web.URL).Parse(t)
	node := uniotest.Start(t, cfg, nil)
	site{T: t, Node: node}.login("joe", 0).Subscribe("t", 1)
	for _, answer := range []int64{http.StatusInternalServerError, http.StatusOK} {
		status.Store(answer)
		var all struct{ Items []api.Finding }
		user := url.Values{"user": {"joe"}}
		err := node.Admin.Do(t.Context(), "POST", "/acl/refresh", user, nil, nil)
		if err == nil {
			err = node.Admin.Do(t.Context(), "GET", "/problems", nil, nil, &all)
		}
		listed := slices.ContainsFunc(all.Items,
			func(f api.Finding) bool { return strings.Contains(f.Text, "ACL refresh") })
		if err != nil || listed != (answer != http.StatusOK) {
			t.Errorf("after status %d: %v, %+v", answer, err, all.Items)
		}
	}
}

package access_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/access/explain"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestTheRightsOfALoginHold(t *testing.T) {
	t.Parallel()
	dir, secret := t.TempDir(), strings.Repeat("s", 32)
	servertest.Write(t, filepath.Join(dir, "secret"), secret)
	servertest.Write(t, filepath.Join(dir, "acl"), "user root\ntopic #\n")
	answers := map[string]map[string]any{
		"ann":  {"acl": map[string]any{"all": []string{"of/${username}"}}},
		"joe":  {"acl": map[string]any{"publish": []string{"#"}}},
		"root": {"acl": map[string]any{}, "is_superuser": true},
	}
	for user, a := range answers {
		a["result"], a["sub"], a["exp"] = "allow", user, time.Now().Unix()+3600
	}
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q struct{ Username string }
		_ = json.NewDecoder(r.Body).Decode(&q)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answers[q.Username])
	}))
	defer web.Close()
	for _, backend := range []string{
		"auth_jwt_secret_file " + filepath.Join(dir, "secret"), "auth_http_url " + web.URL,
	} {
		cfg := servertest.Configure(t, backend, "acl_file "+filepath.Join(dir, "acl"))
		s := start(t, cfg, nil)
		login := func(user string) (*servertest.Client, mqtt.ReasonCode) {
			return servertest.Login(t, s, user, token(t, secret, answers[user]))
		}
		if _, code := login("joe"); code == mqtt.Success {
			t.Errorf("%s: an acl that is not understood lets joe in", backend)
		}
		ann, _ := login("ann")
		if code := ann.Publish("of/root", "x", 1); code != mqtt.NotAuthorized {
			t.Errorf("%s: ann publishes to of/root: %v", backend, code)
		}
		a, err := explain.By(cfg, s.Access, s.Broker(), explain.Question{
			Action: "publish", Topic: "of/ann", ClientID: "id-ann", Username: "ann",
		})
		if err != nil || !a.Allow || len(a.Files) != 1 || a.Files[0].Rule == nil {
			t.Errorf("%s: the explanation is %+v, %v", backend, a, err)
		}
		kept := mqtt.Publish{Topic: []byte("of/ann"), Payload: []byte("x"), QoS: 1, Retain: true}
		if code := ann.PublishPacket(kept); code.Failed() {
			t.Fatalf("%s: %v", backend, code)
		}
		ann.Send(&mqtt.Disconnect{})
		testenv.Until(t, "ann has gone", func() bool { return len(s.Broker().Clients()) == 0 })
		root, _ := login("root")
		root.Subscribe("of/#", 0)
		if got := root.Ping(); len(got) != 1 {
			t.Errorf("%s: %d retained messages after their publisher has gone", backend, len(got))
		}
	}
}

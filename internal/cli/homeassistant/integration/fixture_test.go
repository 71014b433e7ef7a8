//go:build unix

package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// announcement is what an app registers as the MQTT service, or offers to Home Assistant.
type announcement struct {
	Provider string `json:"addon"`
	Host     string `json:"host"`
	Port     int    `json:"port"`
	Username string `json:"username"`
	Password string `json:"password"`
}

// supervisor answers as Home Assistant's Supervisor does. It knows the user ann.
type supervisor struct {
	mu                 sync.Mutex
	service, discovery *announcement
}

func (s *supervisor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var body struct {
		announcement
		Config *announcement
	}
	_ = json.NewDecoder(r.Body).Decode(&body) // Some requests have none.
	switch request := r.Method + " " + r.URL.Path; {
	case request == "POST /auth":
		if body.Username != "ann" || body.Password != "hers" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	case request == "POST /discovery":
		s.discovery = body.Config
	case request == "POST /services/mqtt" && s.service == nil:
		s.service = &body.announcement
		s.service.Provider = "unio"
	case request == "GET /services/mqtt" && s.service != nil:
		_ = json.NewEncoder(w).Encode(map[string]any{"result": "ok", "data": s.service})
	case request == "DELETE /services/mqtt" && s.service != nil: // Any provider may do that.
		s.service = nil
	default:
		w.WriteHeader(http.StatusBadRequest)
	}
}

func (s *supervisor) announced() (service, discovery *announcement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.service, s.discovery
}

func (s *supervisor) setService(service *announcement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.service = service
}

// app is an installation of the app.
type app struct {
	*clitest.Process
	t                 *testing.T
	root              string
	mqttPort, tlsPort int
	supervisor        supervisor
}

func install(t *testing.T) *app {
	t.Helper()
	a := &app{t: t, root: testenv.ShortDir(t)}
	for _, folder := range []string{"data", "ssl", "run", "share/mosquitto"} {
		if err := os.MkdirAll(a.path(folder), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return a
}

func (a *app) path(name string) string { return filepath.Join(a.root, name) }

// launch starts the app with the JSON of its options.
func (a *app) launch(options string) {
	a.t.Helper()
	testenv.WriteFile(a.t, a.path("data/options.json"), options)
	server := httptest.NewServer(&a.supervisor)
	a.t.Cleanup(server.Close)
	a.mqttPort, a.tlsPort = testenv.FreePort(a.t), testenv.FreePort(a.t)
	ports := fmt.Sprint(a.mqttPort, testenv.FreePort(a.t), a.tlsPort, testenv.FreePort(a.t),
		testenv.FreePort(a.t))
	cmd := clitest.Command(a.t, "", "home-assistant", "--root", a.root, "--supervisor", server.URL,
		"--address", "127.0.0.1", "--ports", strings.ReplaceAll(ports, " ", ","))
	cmd.Env = append(os.Environ(), "SUPERVISOR_TOKEN=token", "RUNTIME_DIRECTORY="+a.path("run"))
	a.Process = clitest.Launch(a.t, cmd)
}

// start is launch for an app that must come to run.
func (a *app) start(options string) {
	a.t.Helper()
	a.launch(options)
	a.Await("unio version .* running")
}

// connect sends no user name if user is empty.
func (a *app) connect(user, password string) (client *servertest.Client, accepted bool) {
	a.t.Helper()
	client = clitest.Dial(a.t, a.mqttPort, mqtt.V5)
	ack := client.Connect(mqtt.Connect{
		Version: mqtt.V5, CleanStart: true, HasUsername: user != "", Username: user,
		HasPassword: user != "", Password: []byte(password),
	})
	return client, ack.Reason == mqtt.Success
}

func (a *app) expectLogin(user, password string, want bool) {
	a.t.Helper()
	if _, accepted := a.connect(user, password); accepted != want {
		a.t.Errorf("%q with %q is accepted: %v\n%s", user, password, accepted, a.Text())
	}
}

// expectProblem checks that the log and the broker's status both have a text.
func (a *app) expectProblem(text string) {
	a.t.Helper()
	cmd := clitest.Command(a.t, "", "status")
	cmd.Env = append(os.Environ(), "RUNTIME_DIRECTORY="+a.path("run"))
	status, err := cmd.CombinedOutput()
	if !strings.Contains(string(status), text) || !strings.Contains(a.Text(), text) {
		a.t.Errorf("expected %q in the status and in the log: %v\n%s\n%s",
			text, err, status, a.Text())
	}
}

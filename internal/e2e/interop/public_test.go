//go:build e2e

package interop

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// startPublic runs examples/public.conf on loopback, without ACME. It returns the ports that stand
// for those of the example.
func startPublic(t *testing.T) (dir string, ports map[string]string) {
	t.Helper()
	dir, ports = testenv.ShortDir(t), make(map[string]string)
	example := func(name string) string {
		return string(testenv.ReadFile(t, "../../../examples/"+name))
	}
	testenv.WriteFile(t, filepath.Join(dir, "public.rules"), example("public.rules"))
	testenv.WriteFile(t, filepath.Join(dir, "public.passwd"),
		"ro:"+servertest.SecretHash+"\nwo:"+servertest.SecretHash)
	cert := clitest.Command(t, "", "cert", "server", "localhost")
	cert.Dir = dir
	if out, err := cert.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	conf := strings.NewReplacer("acme_domain", "#", "/var/lib/unio", dir, "/etc/unio", dir,
		"/server.", "/localhost.", "/expired.", "/localhost.").Replace(example("public.conf"))
	conf = regexp.MustCompile(`(?m)^listener \d+`).ReplaceAllStringFunc(conf, func(line string) string {
		port := fmt.Sprint(testenv.FreePort(t))
		ports[strings.Fields(line)[1]] = port
		return "listener " + port + " 127.0.0.1"
	})
	c := &nodetest.Config{Dir: dir, Lines: []string{"admin_listener off", conf}}
	clitest.NewNode(t, c).Start()
	return dir, ports
}

func TestThePublicBrokerOfTheExample(t *testing.T) {
	t.Parallel()
	dir, ports := startPublic(t)
	connect := func(port, user, password string) *servertest.Client {
		return servertest.MustConnect(t, servertest.Addr("127.0.0.1:"+ports[port]), mqtt.Connect{
			Version: mqtt.V5, CleanStart: true, Username: user, HasUsername: user != "",
			Password: []byte(password), HasPassword: password != "",
		})
	}
	open, rooms := site{t: t, port: ports["1883"]}, site{t: t, port: ports["8888"]}
	began := time.Now()
	all := open.mosquittoSub("-u", "wildcard", "-t", "#")
	start(t, "stdbuf", "-oL", "mosquitto_sub", "-h", "127.0.0.1", "-p", open.port, "-d", "-t", "#").
		await("Subscribed (mid: 1): 128")
	if code := connect("1884", "ro", "secret").Publish("t", "ro", 1); code != mqtt.NotAuthorized {
		t.Errorf("ro publishes: %v", code)
	}
	if code, err := connect("1884", "wo", "secret").TrySubscribe("t",
		1); code != mqtt.NotAuthorized {
		t.Errorf("wo subscribes: %v, %v", code, err)
	}

	inRoom := []string{
		"--insecure", "--cafile", filepath.Join(dir, "certs/ca.crt"), "-P", "p",
		"-t",
	}
	room := rooms.mosquittoSub(append(inRoom, "#", "-u", "ann@class")...)
	writer := connect("1884", "wo", "secret")
	writer.Publish("t", "public", 1)
	run(t, "", "mosquitto_pub", append(inRoom, "t", "-u", "bob@class", "-h", "127.0.0.1",
		"-p", rooms.port, "-m", "private")...)
	writer.Publish("t", "again", 1)
	for p, messages := range map[*process][]string{
		all:  {"t public", "t again"},
		room: {"t private"},
	} {
		for _, want := range messages {
			if got := p.await("MSG "); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	}
	testenv.Until(t, "the subscription to # ends", func() bool {
		return writer.Publish("t", "later", 1) == mqtt.NoMatchingSubscribers
	})
	if took := time.Since(began); took < 20*time.Second {
		t.Errorf("it has ended after %v", took)
	}
}

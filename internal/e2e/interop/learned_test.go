//go:build e2e

package interop

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	paho3 "github.com/eclipse/paho.mqtt.golang"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// operate runs a command for operators, and returns what it prints. The command must succeed.
func (s site) operate(args ...string) string {
	s.t.Helper()
	status, out, errs := clitest.Unio(append(args, "-c", s.conf)...)
	if status != 0 {
		s.t.Fatalf("%q: status %d\n%s%s", args, status, out, errs)
	}
	return out
}

// pahoUser connects a client whose id is its user name. A device has a will.
func (s site) pahoUser(name string, isDevice bool) *paho3Client {
	s.t.Helper()
	return paho3Connect(s.t, 4, func(o *paho3.ClientOptions) {
		o.Servers = []*url.URL{{Scheme: "tcp", Host: s.address}}
		o.SetClientID(name).SetUsername(name).SetPassword("unchecked")
		if isDevice {
			o.SetWill("home/"+name+"/status", "offline", 1, true)
		}
	})
}

// playHome plays 50 devices and a dashboard, and checks that each message arrives. The devices of
// mosquitto_pub are anonymous, and only report.
func (s site) playHome() {
	t := s.t
	t.Helper()
	dashboard := s.pahoUser("dashboard", false)
	dashboard.subscribe(t, "home/+/temperature", 1)
	var inJS, commanded []string
	inPaho := map[string]*paho3Client{}
	for i := range 20 {
		name := fmt.Sprint("paho", i)
		inPaho[name] = s.pahoUser(name, true)
		inPaho[name].subscribe(t, "home/"+name+"/set", 1)
		inPaho[name].publish(t, "home/"+name+"/temperature", 1, false, "21")
		inJS = append(inJS, fmt.Sprint("js", i))
		commanded = append(commanded, name, inJS[i])
	}
	js := start(t, "node", append([]string{"js/devices.mjs", "mqtt://" + s.address}, inJS...)...)
	js.await("ready")
	for i := range 10 {
		name := fmt.Sprint("script", i)
		run(t, "", "mosquitto_pub", "-h", "127.0.0.1", "-p", s.port, "-i", name, "-q", "1",
			"-t", "home/"+name+"/temperature", "-m", "21",
			"--will-topic", "home/"+name+"/status", "--will-payload", "offline", "--will-retain")
	}
	reported := map[string]bool{}
	for len(reported) < 50 {
		reported[testenv.Receive(t, dashboard.messages).Topic()] = true
	}
	for _, name := range commanded {
		dashboard.publish(t, "home/"+name+"/set", 1, false, "on")
	}
	js.wait()
	for name, device := range inPaho {
		device.expect(t, "home/"+name+"/set", 1, false, "on")
		device.Disconnect(0)
	}
	dashboard.Disconnect(0)
}

func TestLearnedRulesAllowTheDevicesAndDenyAnImpostor(t *testing.T) {
	t.Parallel()
	needMosquitto(t)
	testenv.NPM(t, "js")
	file := testenv.WriteFile(t, filepath.Join(t.TempDir(), "rules"), "default allow\n")
	s := startSite(t, "allow_anonymous true", "rules_file "+file)
	s.operate("rules", "learn", "--for", "1h")
	s.playHome()
	s.operate("rules", "learn", "--stop")
	rules := s.operate("rules", "suggest")
	if strings.Count(rules, "\n") >= 15 {
		t.Errorf("the suggestion is too long:\n%s", rules)
	}
	testenv.WriteFile(t, file, rules+"allow write topic=old/#\n")
	if out := s.operate("rules", "try", file); !strings.Contains(out, "They deny 0 requests") {
		t.Error(out)
	}
	impostor := s.pahoUser("paho1", true)
	impostor.publish(t, "home/paho2/temperature", 1, false, "99")
	if out := s.operate("rules", "try"); !strings.Contains(out, "denied 1 request of 1 client") {
		t.Error(out)
	}
	impostor.Disconnect(0)

	s.operate("reload")
	s.playHome()
	if strings.Contains(s.Text(), "Denied") {
		t.Errorf("a device was denied:\n%s\n%s", rules, s.Text())
	}
	s.pahoUser("paho1", true).publish(t, "home/paho2/temperature", 1, false, "99")
	s.Await("Denied publish of client paho1 to 'home/paho2/temperature'")
	if out := s.operate("rules", "unused"); strings.Count(out, "allow") != 1 ||
		!strings.Contains(out, "topic=old/#") {
		t.Error(out)
	}
}

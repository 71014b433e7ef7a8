//go:build unix

package cli_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// Unio treats an empty user name as no user name, like Mosquitto. Scripts rely on it that call a
// client with -u "$MQTT_USER" when the variable is not set.
func TestAnEmptyUserNameMeansNoUserName(t *testing.T) {
	t.Parallel()
	connectWithEmptyUserName(t, clitest.Binary)
}

func connectWithEmptyUserName(t *testing.T, program string) {
	dir := t.TempDir()
	passwords, rules := filepath.Join(dir, "passwd"), filepath.Join(dir, "acl")
	rewrite(t, passwords, "joe:$6$WSak9/lS+xhakGBe$"+
		"GoZyUZkHQfg/YClch2JQZ1uT1fNoKIdbN5qIA2QQoLLiHr87h3nFLHx5goydkYt3lTWu2t2bAXrCzGUPFjQXAg==")
	rewrite(t, rules, "topic write a", "pattern write b", "topic deny b")
	port := testenv.FreePort(t)
	p := clitest.Launch(t, exec.Command(program, "-c",
		clitest.File(t, fmt.Sprintf("listener %d 127.0.0.1", port), "user root",
			"allow_anonymous true", "password_file "+passwords, "acl_file "+rules)))
	p.Await("running$")
	c := clitest.Dial(t, port, mqtt.V5)
	ack := c.Connect(mqtt.Connect{
		CleanStart: true, ClientID: "x", HasUsername: true, HasPassword: true,
	})
	if ack.Reason != mqtt.Success {
		t.Fatalf("refused with %v", ack.Reason)
	}
	for topic, allowed := range map[string]bool{"a": true, "b": false} {
		if reason := c.Publish(topic, "", 1); reason.Failed() == allowed {
			t.Errorf("%s: %v", topic, reason)
		}
	}
	p.Terminate()
}

//go:build e2e

package interop

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestTheSDKsOfAWSWorkUnmodified(t *testing.T) {
	t.Parallel()
	for _, scenario := range []string{"http", "v2", "v1", "provision", "v2 on one port"} {
		t.Run(scenario, func(t *testing.T) {
			t.Parallel()
			scenario, onePort := strings.CutSuffix(scenario, " on one port")
			testenv.NPM(t, "aws")
			dir := t.TempDir()
			status, _, errs := clitest.Unio("cert", "server", "127.0.0.1", "-d", dir)
			if status != 0 {
				t.Fatal(errs)
			}
			tls := fmt.Sprintf("certfile %s.crt\nkeyfile %[1]s.key",
				filepath.Join(dir, "127.0.0.1"))
			ws, api := fmt.Sprint(testenv.FreePort(t)), fmt.Sprint(testenv.FreePort(t))
			s := startSite(t, tls, fmt.Sprint("aws_endpoint ", onePort), "things true",
				"flow_allow_hosts 127.0.0.1",
				"listener "+ws+" 127.0.0.1", "protocol websockets", tls,
				"listener "+api+" 127.0.0.1", "protocol aws_api", tls)
			if onePort {
				ws = s.port
				api = s.port
			}
			_, key, errs := clitest.Unio("thing", "key", "add", "test", "--admin", "-c", s.conf)
			node := exec.Command("node", "aws/things.mjs", scenario, filepath.Join(dir, "ca.crt"),
				s.port, ws, api)
			node.Env = append(strings.Fields(strings.ReplaceAll(key, "export ", "")),
				"PATH="+os.Getenv("PATH"), "HOME="+dir, "AWS_EC2_METADATA_DISABLED=true",
				"NODE_NO_WARNINGS=1")
			p := testenv.Talk(t, node)
			if err := p.Wait(); err != nil || !strings.HasSuffix(p.Text(), "ok") {
				t.Errorf("%v\n%s", cmp.Or(err, errors.New(p.Text())), errs)
			}
		})
	}
}

// updater sets one new member of its thing's shadow with each update, and never repeats one.
type updater struct {
	thing       string
	sent, acked int
	lost        []int // without an acknowledgement
}

func (u *updater) run(t *testing.T, addresses []string, total *atomic.Int64, enough func() bool) {
	for attempt := 0; !enough(); attempt++ {
		var c *servertest.Client
		p := mqtt.Connect{Version: mqtt.V5, ClientID: u.thing, CleanStart: true}
		if err := testenv.Poll(testenv.Patience, func() (err error) {
			attempt++
			c, _, err = servertest.TryConnect(t, servertest.Addr(addresses[attempt%len(addresses)]),
				p)
			return err
		}); err != nil {
			t.Error(err)
			return
		}
		for err := error(nil); err == nil && !enough(); {
			u.sent++
			var code mqtt.ReasonCode
			code, err = c.TryPublish(mqtt.Publish{
				Topic: []byte("$aws/things/" + u.thing + "/shadow/update"), QoS: 1,
				Payload: fmt.Appendf(nil, `{"state":{"reported":{"%d":1}}}`, u.sent),
			})
			if err != nil || code.Failed() {
				u.lost = append(u.lost, u.sent)
			} else {
				u.acked++
				total.Add(1)
			}
		}
		_ = c.Close()
	}
}

func TestEachAcknowledgedUpdateCountsOnceWhenANodeIsKilled(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			h := startHost(t, nodes, "tenant_from user:@", "allow_anonymous true", "things true")
			const devices, each = 24, 150
			var total atomic.Int64
			var running sync.WaitGroup
			all := make([]updater, devices)
			for i := range all {
				u := &all[i]
				u.thing = fmt.Sprint("thing", i)
				addresses := append(h.addresses[i%nodes:nodes:nodes], h.addresses[:i%nodes]...)
				running.Go(func() {
					u.run(t, addresses, &total, func() bool {
						return u.acked == each
					})
				})
			}
			testenv.Until(t, "there is load", func() bool { return total.Load() > devices*each/4 })
			h.nodes[nodes-1].Kill()
			if nodes == 1 {
				h.nodes[0].Start()
			}
			running.Wait()
			for _, u := range all {
				testenv.Eventually(t, func() error { return u.check(h) })
			}
		})
	}
}

// check compares the shadow with what was acknowledged. Another update may or may not be in it.
func (u *updater) check(h *host) error {
	var shadow struct {
		State   struct{ Reported map[string]json.Number }
		Version int
	}
	h.do("GET", "/things/"+u.thing+"/shadow", nil, &shadow)
	applied := len(shadow.State.Reported)
	for _, n := range u.lost {
		delete(shadow.State.Reported, fmt.Sprint(n))
	}
	if shadow.Version != applied || len(shadow.State.Reported) != u.acked {
		return fmt.Errorf("%s: version %d after %d updates; it has %d of the %d acknowledged ones",
			u.thing, shadow.Version, applied, len(shadow.State.Reported), u.acked)
	}
	return nil
}

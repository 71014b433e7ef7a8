//go:build e2e && linux

package greedy

import (
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/uniomq/unio/docs"
	"github.com/uniomq/unio/internal/cli"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

var greedTime = flag.Duration("greed", 0, "how long the greedy user runs; 0 skips the tests")

// TestMain gives the broker the manual, which that of clitest.Main lacks.
func TestMain(m *testing.M) {
	os.Exit(clitest.MainWith(m, func() {
		program := cli.Program{Version: "greedy", Manual: docs.Handler}
		os.Exit(program.Main(cli.Arguments(os.Args), os.Stdout, os.Stderr))
	}))
}

// scene is a broker with its two users.
type scene struct {
	quiet *quiet
	greed *greed
	acts  []act
}

func needGreed(t testing.TB) {
	if *greedTime == 0 {
		t.Skip("this takes long, and needs the flag -greed")
	}
}

func amongTenants(t testing.TB) scene {
	needGreed(t)
	s := startTenants(t)
	return scene{
		newQuiet(s.addTenant("quiet", 2), 10*time.Millisecond),
		&greed{user: s.addTenant("greedy", 3), largest: 1_990_000, maxParked: 1000},
		slices.Concat(mqttActs, tenantActs),
	}
}

func inPublic(t testing.TB) scene {
	needGreed(t)
	s := startPublic(t)
	return scene{
		newQuiet(s.anonymous(2), 60*time.Millisecond), // the example allows 20 messages a second
		&greed{user: s.anonymous(3), largest: 255_000, maxParked: 42, backoff: time.Second / 3},
		mqttActs,
	}
}

// playQuietly runs the quiet user, and ends the test if anything is refused, lost or not answered.
func (sc scene) playQuietly(length time.Duration) [2][]time.Duration {
	s := sc.quiet.site
	s.Helper()
	trips, err := sc.quiet.run(length)
	if err != nil {
		s.Fatalf("round %d of the quiet user: %v\nThe broker's log ends with:\n%s",
			sc.quiet.rounds, err, lastLines(s.process))
	}
	return trips
}

// play runs both users.
func (sc scene) play() [2][]time.Duration {
	defer sc.greed.start(sc.acts)()
	return sc.playQuietly(*greedTime)
}

func (sc scene) test() {
	s := sc.quiet.site
	sc.play()
	rss := s.peakRSS()
	s.Logf("peak RSS %d MB, %d quiet rounds, greedy acts %v", rss/1e6, sc.quiet.rounds, sc.greed.worked)
	if rss > 2*memoryLimit {
		s.Errorf("the peak RSS is %d bytes", rss)
	}
	for _, a := range sc.acts {
		if sc.greed.worked[a.name] == 0 {
			s.Errorf("the greedy user never got as far as %q", a.name)
		}
	}
	s.check(s.process.Stop())
	for _, line := range s.process.Since(0) {
		// The greedy tenant may reach its own share of the limit, but the broker not the whole.
		reachesLimit := strings.Contains(line, "memory_limit") &&
			!strings.Contains(line, "Flow greedy+")
		if strings.Contains(line, "panic") || reachesLimit {
			s.Errorf("the log has: %.300s", line)
		}
	}
	s.start()
	s.check(sc.quiet.logIn())
	sc.playQuietly(3 * time.Second)
}

func TestAGreedyTenantLeavesAQuietOneAlone(t *testing.T) { amongTenants(t).test() }

func TestAGreedyAddressLeavesThePublicBrokerToOthers(t *testing.T) { inPublic(t).test() }

// rollOut sends one image to many stored sessions, first as a message and then as a retained one.
func (u *user) rollOut(devices int) error {
	image := mqtt.Publish{Topic: []byte("firmware"), QoS: 1, Retain: true}
	image.Payload = make([]byte, 1e6)
	_, _ = rand.Read(image.Payload) // it never fails
	var all []*servertest.Client
	for i := range devices + 1 {
		c, err := u.connect(hello(fmt.Sprint("device", i), true), testenv.Patience)
		if err != nil {
			return err
		}
		defer c.Close()
		all = append(all, c)
	}
	publisher, all := all[0], all[1:]
	for _, c := range all {
		if _, err := c.TrySubscribe("firmware", 1); err != nil {
			return err
		}
	}
	if code, err := publisher.TryPublish(image); err != nil || code.Failed() {
		return errors.Join(code, err)
	}
	err := eachAtOnce(all, func(c *servertest.Client) error { return expect(c, "firmware", "") })
	return errors.Join(err, eachAtOnce(all, func(c *servertest.Client) error {
		_, err := c.TrySubscribe("firmware", 1)
		return errors.Join(err, expect(c, "firmware", ""))
	}))
}

func eachAtOnce(all []*servertest.Client, do func(*servertest.Client) error) error {
	var running errgroup.Group
	for _, c := range all {
		running.Go(func() error { return do(c) })
	}
	return running.Wait()
}

func TestAFirmwareRollOutArrivesAndRefusesNobody(t *testing.T) {
	sc, ended := amongTenants(t), make(chan error, 1)
	go func() { ended <- sc.greed.rollOut(300) }()
	for len(ended) == 0 {
		sc.playQuietly(time.Second)
	}
	sc.quiet.check(<-ended)
	rss := sc.quiet.peakRSS()
	t.Logf("peak RSS %d MB", rss/1e6)
	if rss > 2*memoryLimit {
		t.Errorf("the peak RSS is %d bytes", rss)
	}
}

// BenchmarkQuietUser reports the p99 of the quiet user's round trips, alone and beside the greedy
// one. Both users run in this process, and share the machine with the broker.
func BenchmarkQuietUser(b *testing.B) {
	for name, start := range map[string]func(testing.TB) scene{
		"tenants": amongTenants, "public": inPublic,
	} {
		b.Run(name, func(b *testing.B) {
			sc := start(b)
			for b.Loop() {
				alone, beside := sc.playQuietly(*greedTime/2), sc.play()
				for qos, unit := range []string{"qos0", "qos1"} {
					b.ReportMetric(p99(alone[qos]).Seconds()*1000, unit+"-alone-p99-ms")
					b.ReportMetric(p99(beside[qos]).Seconds()*1000, unit+"-beside-p99-ms")
				}
			}
		})
	}
}

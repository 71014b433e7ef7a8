//go:build e2e && unix

package flows

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servers"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

var (
	conda  = flag.String("conda", "", "the environment with MySQL, MinIO and OpenSearch")
	doubts = flag.Bool("doubts", false, "also send the messages that are given up after minutes")
	only   = flag.String("only", "", "a pattern for the names of the servers")
	seeds  = flag.Int("seeds", 1, "how often the broker is killed three times")
	first  = flag.Uint64("seed", 1, "the first seed for that")
	outage = flag.Duration("outage", 0, "how much longer all targets are away")
	load   = flag.Int("load", 1, "how many clients publish while the broker is killed")
	burst  = flag.Int("burst", 60, "how many messages come at once")
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// table has the servers. Each adds its targets to the world.
var table = []struct {
	name  string
	conda bool
	start func(*world)
}{
	{"postgres", false, one((*world).postgres)},
	{"mariadb", false, one((*world).mariaDB)},
	{"mysql", true, one((*world).mySQL)},
	{"sqlite", false, one((*world).sqlite)},
	{"redis", false, one((*world).redis)},
	{"file", false, one((*world).file)},
	{"kafka", false, one((*world).kafka)},
	{"nats", false, several((*world).nats)},
	{"rabbitmq", false, several((*world).rabbitMQ)},
	{"influxdb", false, one((*world).influxDB)},
	{"victoria", false, one((*world).victoriaMetrics)},
	{"clickhouse", false, one((*world).clickHouse)},
	{"webhook", false, one((*world).webhook)},
	{"elasticsearch", false, one((*world).elasticsearch)},
	{"opensearch", true, one((*world).openSearch)},
	{"splunk", false, one((*world).splunk)},
	{"loki", false, one((*world).loki)},
	{"s3", false, one((*world).s3)},
	{"minio", true, one((*world).minIO)},
	{"sqs", false, one((*world).sqs)},
	{"sns", false, one((*world).sns)},
	{"lambda", false, one((*world).lambda)},
	{"dynamodb", false, one((*world).dynamoDB)},
	{"kinesis", false, one((*world).kinesis)},
}

func one(start func(*world) *target) func(*world) {
	return func(w *world) { w.targets = append(w.targets, start(w)) }
}

func several(start func(*world) []*target) func(*world) {
	return func(w *world) { w.targets = append(w.targets, start(w)...) }
}

// target is a server that a flow puts messages into.
type target struct {
	name, connector, action string
	columns                 string // that the flow selects besides those of a message
	local                   bool   // it is a file, so it needs no network
	patient                 bool   // its library retries by itself, so an outage shows late

	content func() string // has the number of each message as often as the target has it
	ids     func() string // nil, or the same without repetitions that have the same id

	bad       []message // that it never takes
	doubtful  []message // the same, but its error does not say so
	inBacklog []message // the same, at the end of an outage

	throttles, faults, failovers []trouble
	refusals                     []trouble // faults whose error blames the message
}

// message is how a message differs from a good one: {"v": 1, "text": "1", "to": "t"}.
type message map[string]any

// trouble is a state in which a target does not take good messages.
type trouble struct {
	cause string // a pattern for what the status of the action then says
	set   func(on bool)
	met   func() bool // for a trouble that the status does not show
}

// All actions have the default settings. Their connections go through a proxy, with TLS and a
// client certificate.
func TestEverySinkKeepsTheContract(t *testing.T) {
	w := newWorld(t)
	for _, row := range table {
		if regexp.MustCompile(*only).MatchString(row.name) && (!row.conda || *conda != "") {
			row.start(w)
		}
	}
	w.configure()
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"wrong passwords", w.wrongPasswords},
		{"a burst", func() { w.send("device", *burst, nil) }},
		{"bad messages", func() { w.badOnes(func(to *target) []message { return to.bad }) }},
		{"doubtful messages", w.doubtfulOnes},
		// so few messages do not show by their number that the target is at fault
		{"throttles", func() { w.endure(6, func(to *target) []trouble { return to.throttles }) }},
		{"faults", func() { w.endure(6, func(to *target) []trouble { return to.faults }) }},
		{"refusals", func() { w.endure(20, func(to *target) []trouble { return to.refusals }) }},
		{"failovers", func() { w.endure(6, func(to *target) []trouble { return to.failovers }) }},
		{"an outage of hours", w.outage},
		{"kill -9", w.kills},
	} {
		w.step = step.name
		began := time.Now()
		step.run()
		w.check()
		t.Logf("%s, %.1f s: %d targets have all %d messages, and no repetition of %d",
			step.name, time.Since(began).Seconds(), len(w.targets),
			len(w.once)+len(w.atLeastOnce), len(w.once))
	}
	w.kill()
}

// wrongPasswords has messages wait for the right ones, which come with a restart.
func (w *world) wrongPasswords() {
	w.start("not " + servers.Password)
	w.send("device", 5, nil)
	for _, to := range w.targets {
		if strings.Contains(to.connector, "password_file") {
			w.broker.Await("action " + to.name + ", is retrying")
		}
	}
	w.kill()
	w.once, w.atLeastOnce = nil, w.once
	w.start(servers.Password)
}

// badOnes sends messages that become dead letters, in the midst of good ones.
func (w *world) badOnes(of func(*target) []message) {
	var bad []packet
	for _, to := range w.targets {
		for _, m := range of(to) {
			bad = append(bad, w.packet("only/"+to.name, m))
			w.letters[to.name]++
		}
	}
	w.send("device", 10, bad)
}

// doubtfulOnes needs further messages, because only their success shows who is at fault.
func (w *world) doubtfulOnes() {
	if !*doubts {
		return
	}
	w.badOnes(func(to *target) []message { return to.doubtful })
	w.eventually(func() error {
		pause(5 * time.Second)
		w.send("device", 1, nil)
		for name, f := range w.status() {
			if f.Letters < w.letters[name] {
				return fmt.Errorf("%s still tries: %+v", name, f.Actions[0])
			}
		}
		return nil
	})
}

// endure sends messages while the targets have troubles. Each trouble ends when it shows.
func (w *world) endure(messages int, of func(*target) []trouble) {
	for round := 0; ; round++ {
		now := make(map[string]trouble)
		for _, to := range w.targets {
			if all := of(to); round < len(all) {
				now[to.name] = all[round]
				all[round].set(true)
			}
		}
		if len(now) == 0 {
			return
		}
		w.send("device", messages, nil)
		w.eventually(func() (err error) {
			status := w.status()
			for name, t := range now {
				a := status[name].Actions[0]
				if t.met != nil && t.met() ||
					t.met == nil && regexp.MustCompile(t.cause).MatchString(a.Cause) {
					t.set(false)
					delete(now, name)
				} else {
					err = fmt.Errorf("%s does not show %q: %+v", name, t.cause, a)
				}
			}
			return err
		})
		w.check()
	}
}

// outage leaves a backlog of several clients, while the clock of the broker advances by hours.
func (w *world) outage() {
	w.network.Cut(true)
	for _, shift := range []string{"-4h", "-2h", "0h"} {
		w.write("clock", shift)
		pause(moment) // until the broker has read it
		for i := range 4 {
			w.send(fmt.Sprint("device", i), 1, nil)
		}
	}
	w.badOnes(func(to *target) []message { return to.inBacklog })
	w.eventually(func() error {
		status := w.status()
		for _, to := range w.targets {
			if a := status[to.name].Actions[0]; !to.local && !to.patient && a.Cause == "" {
				return fmt.Errorf("%s does not show the outage: %+v", to.name, a)
			}
		}
		return nil
	})
	pause(*outage)
	w.network.Cut(false)
}

// kills kills the broker while clients publish, and the targets are slow or away.
func (w *world) kills() {
	for seed := *first; seed < *first+uint64(*seeds); seed++ {
		random := rand.New(rand.NewPCG(seed, 1))
		some := func() { pause(time.Duration(50+random.IntN(300)) * time.Millisecond) }
		for _, away := range []bool{true, false, true} {
			wait := w.publishUntilKilled(*load)
			w.network.Delay(time.Duration(random.IntN(2)*random.IntN(100)) * time.Millisecond)
			if some(); away {
				w.network.Cut(true)
			}
			some()
			w.kill()
			wait()
			w.network.Cut(false)
			w.network.Delay(0)
			w.start(servers.Password)
		}
		w.check()
	}
}

const moment = 50 * time.Millisecond

func pause(d time.Duration) { <-time.After(d) }

// The numbers of messages differ from all others in what a target tells.
const firstNumber = 700_000

var number = regexp.MustCompile(`\b7\d{5}\b`)

func count(content string) map[string]int {
	got := make(map[string]int)
	for _, n := range number.FindAllString(content, -1) {
		got[n]++
	}
	return got
}

// check waits until no message waits. Then it counts at the targets.
func (w *world) check() {
	w.eventually(func() error {
		for name, f := range w.status() {
			a := f.Actions[0]
			if a.Queue > 0 || a.Cause != "" || f.Letters != w.letters[name] || len(a.Dropped) > 0 {
				return fmt.Errorf("%s has %d of %d dead letters: %+v",
					name, f.Letters, w.letters[name], a)
			}
		}
		return nil
	})
	all := slices.Concat(w.once, w.atLeastOnce)
	for _, to := range w.targets {
		var got map[string]int
		w.eventually(func() error { // some targets show a message a little later
			got = count(to.content())
			lacks := slices.DeleteFunc(slices.Clone(all), func(n string) bool { return got[n] > 0 })
			if len(lacks) > 0 {
				return fmt.Errorf("%s lacks %d of %d messages, such as %s",
					to.name, len(lacks), len(all), lacks[0])
			}
			return nil
		})
		if i := slices.IndexFunc(w.once, func(n string) bool { return got[n] > 1 }); i >= 0 {
			w.fatal(fmt.Errorf("%s has message %s %d times", to.name, w.once[i], got[w.once[i]]))
		}
		if to.ids == nil {
			continue
		}
		for n, ids := range count(to.ids()) {
			if ids > 1 {
				w.fatal(fmt.Errorf("%s has message %s with %d ids", to.name, n, ids))
			}
		}
	}
}

// eventually is testenv.Eventually with fewer checks, and patience for the longest backoff.
func (w *world) eventually(check func() error) {
	patience := 3 * testenv.Patience
	if *doubts {
		patience *= 4
	}
	if err := testenv.Poll(patience, func() error {
		err := check()
		if err != nil {
			pause(100 * time.Millisecond)
		}
		return err
	}); err != nil {
		w.fatal(err)
	}
}

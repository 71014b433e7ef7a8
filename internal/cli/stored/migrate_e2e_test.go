//go:build e2e && unix

package stored_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/generated"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// TestClientsGetFromUnioWhatMosquittoKeptForThem migrates the file of a real Mosquitto, and checks
// every message that the clients get from Unio.
func TestClientsGetFromUnioWhatMosquittoKeptForThem(t *testing.T) {
	t.Parallel()
	testenv.File(t, clitest.Mosquitto, "mosquitto")
	port, dir := testenv.FreePort(t), t.TempDir()
	conf := clitest.File(t, fmt.Sprintf("listener %d 127.0.0.1", port), "allow_anonymous true",
		"user root", "log_type all",
		"persistence true", "persistence_location "+dir+"/")
	mosquitto := clitest.Launch(t, exec.Command(clitest.Mosquitto, "-c", conf))
	mosquitto.Await("running$")
	fillMosquitto(t, mosquitto, port)
	mosquitto.Terminate()
	source := filepath.Join(dir, "mosquitto.db")
	before := sum(t, source)

	dry, _ := told(t, 0, "migrate", "--from", conf, "--dry-run")
	if _, err := os.Stat(source + ".unio"); !os.IsNotExist(err) {
		t.Fatalf("the dry run has left something: %v", err)
	}
	report, _ := told(t, 0, "migrate", "--from", conf)
	if strings.TrimSuffix(dry, "Nothing was written.\n") !=
		strings.TrimSuffix(report, "Everything is written.\n") {
		t.Errorf("the dry run says\n%s\nand the other\n%s", dry, report)
	}
	size := regexp.MustCompile(`and \d+ bytes`)
	generated.File(t, "testdata/migrate.golden",
		size.ReplaceAllString(strings.ReplaceAll(report, dir, "DIR"), "and N bytes"))
	if sum(t, source) != before {
		t.Error("mosquitto.db was changed")
	}
	_, again := told(t, 1, "migrate", "--from", conf)
	if !strings.Contains(again, "the store is not empty") {
		t.Errorf("again: %s", again)
	}

	unio := clitest.Run(t, "-c", conf)
	unio.Await("running$")
	_, inUse := told(t, 1, "migrate", "--from", conf)
	if !strings.Contains(inUse, "in use by another process") {
		t.Errorf("while the broker runs: %s", inUse)
	}
	hearMigrated(t, port)
	unio.Terminate()
}

// fillMosquitto creates sessions at a Mosquitto, with messages in every state.
func fillMosquitto(t *testing.T, mosquitto *clitest.Process, port int) {
	t.Helper()
	leave := func(k *talker, id string) { // the broker must queue all later messages
		k.drop()
		mosquitto.Await("Client " + id + " (closed its connection|disconnected)")
	}
	away := talk(t, port, connect3("away", false), false)
	away.subscribe("q/#", 2, 0)
	leave(away, "away")
	five := talk(t, port, connect5("five", 5000), false)
	five.subscribe("q/+", 1|1<<2|1<<3, 5)
	// no local
	five.Send(&mqtt.Publish{
		QoS: 1, PacketID: 1, Topic: []byte("q/own"), Payload: []byte("not for me"),
	})
	five.expect("PUBACK 1 0x0")
	leave(five, "five")

	pub := talk(t, port, connect5("publisher", 0), false)
	flight := talk(t, port, connect5("flight", 4294967295), false)
	flight.subscribe("f/#", 2, 0)
	for i, qos := range []byte{1, 2, 2, 1, 2} {
		id := uint16(i + 1)
		pub.publish(&mqtt.Publish{
			QoS: qos, PacketID: id, Topic: fmt.Appendf(nil, "f/%d", id),
			Payload: fmt.Append(nil, id),
		})
		flight.expect(fmt.Sprintf(`PUBLISH %d q%d f/%d "%d"`, id, qos, id, id))
	}
	flight.ack(mqtt.PUBACK, 1)
	flight.ack(mqtt.PUBREC, 2)
	flight.expect("PUBREL 2 0x0")
	// 1 is acknowledged, 2 waits for PUBCOMP, 3 and 5 wait for PUBREC, and 4 for PUBACK
	flight.nothing()
	leave(flight, "flight")
	pub.publish(&mqtt.Publish{QoS: 1, PacketID: 6, Topic: []byte("f/6"), Payload: []byte("6")})

	half := talk(t, port, connect3("half", false), false)
	half.Send(&mqtt.Publish{
		QoS: 2, PacketID: 77, Topic: []byte("q/half"), Payload: []byte("not released"),
	})
	half.expect("PUBREC 77 0x0")
	leave(half, "half")

	one := &mqtt.Publish{
		QoS: 1, PacketID: 10, Topic: []byte("q/1"), Payload: []byte("one"), Retain: true,
	}
	one.Properties.SetMessageExpiry(5090)
	one.Properties.SetContentType("text")
	one.Properties.AddUser("k", "v")
	pub.publish(one)
	for i := range 40 {
		qos := byte(i%2 + 1)
		pub.publish(&mqtt.Publish{
			QoS: qos, PacketID: uint16(i + 11), Topic: []byte("q/2"),
			Payload: fmt.Append(nil, "m", i),
		})
	}
	pub.publish(&mqtt.Publish{
		QoS: 1, PacketID: 60, Topic: []byte("r/kept"), Payload: []byte("kept\x00\xff"),
		Retain: true,
	})
	pub.publish(&mqtt.Publish{
		QoS: 1, PacketID: 61, Topic: []byte("r/gone"), Payload: []byte("x"), Retain: true,
	})
	pub.publish(&mqtt.Publish{QoS: 1, PacketID: 62, Topic: []byte("r/gone"), Retain: true})
	leave(pub, "publisher")
}

// hearMigrated checks what the clients of fillMosquitto receive from Unio.
func hearMigrated(t *testing.T, port int) {
	t.Helper()
	half := talk(t, port, connect3("half", false), true)
	half.Send(&mqtt.Publish{
		QoS: 2, PacketID: 77, Topic: []byte("q/half"), Payload: []byte("not released"), Dup: true,
	})
	half.expect("PUBREC 77 0x0")
	half.ack(mqtt.PUBREL, 77)
	half.expect("PUBCOMP 77 0x0")

	away := talk(t, port, connect3("away", false), true)
	var queue []string
	next := func(qos byte, rest string) {
		queue = append(queue, fmt.Sprintf("PUBLISH %d q%d %s", len(queue)+1, qos, rest))
	}
	next(1, `q/own "not for me"`)
	next(1, `q/1 "one"`)
	for i := range 40 {
		next(byte(i%2+1), fmt.Sprintf(`q/2 "m%d"`, i))
	}
	next(2, `q/half "not released"`)
	away.take(queue)
	away.nothing() // the repeated PUBLISH has caused no second delivery

	five := talk(t, port, connect5("five", 5000), true)
	five.expect(`PUBLISH 1 q1 q/1 "one" retain expiry 5000 type text k=v sub 5`)
	five.ack(mqtt.PUBACK, 1)
	for i := range 40 {
		five.expect(fmt.Sprintf(`PUBLISH %d q1 q/2 "m%d" sub 5`, i+2, i))
		five.ack(mqtt.PUBACK, uint16(i+2))
	}
	five.expect(`PUBLISH 42 q1 q/half "not released" sub 5`)

	flight := talk(t, port, connect5("flight", 4294967295), true)
	flight.expect("PUBREL 2 0x0", `PUBLISH 3 q2 f/3 "3" dup`, `PUBLISH 4 q1 f/4 "4" dup`,
		`PUBLISH 5 q2 f/5 "5" dup`, `PUBLISH 6 q1 f/6 "6"`)
	flight.ack(mqtt.PUBCOMP, 2)
	flight.ack(mqtt.PUBREC, 3)
	flight.expect("PUBREL 3 0x0")
	flight.nothing()

	fresh := talk(t, port, connect5("fresh", 0), false)
	fresh.subscribe("r/#", 1, 0)
	fresh.expect(`PUBLISH 1 q1 r/kept "kept\x00\xff" retain`)
	fresh.subscribe("q/1", 0, 0)
	fresh.expect(`PUBLISH 0 q0 q/1 "one" retain expiry 5000 type text k=v`)
	fresh.nothing()

	// The subscriptions still work.
	fresh.publish(&mqtt.Publish{
		QoS: 2, PacketID: 9, Topic: []byte("q/new"), Payload: []byte("new"),
	})
	away.expect(fmt.Sprintf(`PUBLISH %d q2 q/new "new"`, len(queue)+1))
	five.expect(`PUBLISH 43 q1 q/new "new" sub 5`)
}

// take expects messages in this order, and acknowledges all of them. PUBRELs may come at any time.
func (k *talker) take(messages []string) {
	k.t.Helper()
	open := 0
	for len(messages) > 0 || open > 0 {
		switch p := k.Receive().(type) {
		case *mqtt.Publish:
			if len(messages) == 0 || said(p) != messages[0] {
				k.t.Fatalf("got %s, want the first of %q", said(p), messages)
			}
			messages = messages[1:]
			if p.QoS == 1 {
				k.ack(mqtt.PUBACK, p.PacketID)
				continue
			}
			open++
			k.ack(mqtt.PUBREC, p.PacketID)
		case *mqtt.Ack:
			open--
			k.ack(mqtt.PUBCOMP, p.PacketID)
		default:
			k.t.Fatalf("got %s", said(p))
		}
	}
}

func sum(t *testing.T, path string) [32]byte {
	t.Helper()
	b := testenv.ReadFile(t, path)
	return sha256.Sum256(b)
}

func TestAWholeInstallationIsTakenOver(t *testing.T) {
	t.Parallel()
	testenv.File(t, clitest.Mosquitto, "mosquitto")
	port := testenv.FreePort(t)
	_, hash, _ := clitest.Unio("passwd", "-H", "sha512-pbkdf2", "-c", "-b", "-", "ann", "secret")
	dir, conf := install(t, map[string]string{
		"mosquitto.conf": "pid_file DIR/run/mosquitto/pid\nper_listener_settings true\n" +
			"persistence true\npersistence_location DIR/\nuser root\ninclude_dir DIR/conf.d\n",
		"conf.d/a.conf": fmt.Sprintf("listener %d 127.0.0.1\npassword_file DIR/passwd\nacl_file "+
			"DIR/acl\nconnection site\naddress 127.0.0.1:1\nlocal_clientid bridge\ntopic up/# out\n",
			port),
		"conf.d/README": "not a configuration", "passwd": hash,
		"acl":               "user ann\ntopic readwrite #\n",
		"run/mosquitto/pid": "",
	})
	mosquitto := clitest.Launch(t, exec.Command(clitest.Mosquitto, "-c", conf))
	mosquitto.Await("running$")
	connect := mqtt.Connect{
		Version: mqtt.V311, ClientID: "ann", CleanStart: true, HasUsername: true, Username: "ann",
		HasPassword: true, Password: []byte("secret"),
	}
	ann := talk(t, port, connect, false)
	ann.publish(&mqtt.Publish{
		QoS: 1, PacketID: 1, Topic: []byte("a/b"), Payload: []byte("kept"), Retain: true,
	})
	large := &mqtt.Publish{QoS: 1, PacketID: 2, Topic: []byte("large"), Retain: true}
	large.Payload = make([]byte, 2_100_000)
	ann.publish(large)
	to := filepath.Join(filepath.Dir(dir), "unio")
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	relative, err := filepath.Rel(here, conf)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{conf, relative} {
		_, got := told(t, exit.Failure, "migrate", "--to", to, file)
		if !strings.Contains(got, "Mosquitto runs as process") {
			t.Errorf("%s, while Mosquitto runs: %s", file, got)
		}
	}
	mosquitto.Terminate()

	before := sums(t, dir)
	plan, _ := told(t, exit.OK, "migrate", "--check", "--to", to, conf)
	if _, err := os.Stat(to); !os.IsNotExist(err) {
		t.Errorf("--check has written something: %v", err)
	}
	report, _ := told(t, exit.OK, "migrate", "--to", to, conf)
	if plan, _, _ = strings.Cut(plan, "\nNothing was written"); !strings.HasPrefix(report, plan) {
		t.Errorf("the check says\n%s\nand the other\n%s", plan, report)
	}
	report = strings.ReplaceAll(strings.ReplaceAll(report, dir, "MOSQUITTO"), to, "UNIO")
	generated.File(t, "testdata/installation.golden",
		regexp.MustCompile(`and \d+ bytes`).ReplaceAllString(report, "and N bytes"))
	if after := sums(t, dir); after != before {
		t.Errorf("files of Mosquitto were changed:\n%s\nbefore:\n%s", after, before)
	}
	_, again := told(t, exit.Failure, "migrate", "--to", to, conf)
	if !strings.Contains(again, "passwd already exists") {
		t.Errorf("again: %s", again)
	}
	again, _ = told(t, exit.OK, "migrate", "--replace", "--to", to, conf)
	for _, name := range []string{
		"unio.conf", "conf.d", "passwd", "acl", "data/mosquitto.db.unio",
	} {
		old := filepath.Join(to, name+".old")
		_, err := os.Stat(old)
		if err != nil || !strings.Contains(again, "gets the name "+old) {
			t.Errorf("%s: %v, and the report says\n%s", name, err, again)
		}
	}

	unio := clitest.Run(t, "-c", filepath.Join(to, "unio.conf"))
	unio.Await("running$")
	ann = talk(t, port, connect, false)
	ann.subscribe("a/#", 1, 0)
	ann.expect(`PUBLISH 1 q1 a/b "kept" retain`)
	unio.Terminate()
}

// sums returns the sums of all files in a folder, by their paths.
func sums(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			fmt.Fprintf(&all, "%s %x\n", path, sum(t, path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

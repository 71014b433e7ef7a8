//go:build unix

package integration

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

const storeFolder = "data/mosquitto.db.unio"

// setting returns a value from the app's config.yaml.
func setting(t *testing.T, key string) string {
	t.Helper()
	text := testenv.ReadFile(t, "../../../../deploy/home-assistant/config.yaml")
	match := regexp.MustCompile(`(?m)^` + key + `: \[?(.*?)\]?$`).FindSubmatch(text)
	if match == nil {
		t.Fatalf("config.yaml lacks %s", key)
	}
	return string(match[1])
}

// beginBackup runs what the Supervisor runs in the container before it copies /data.
func (a *app) beginBackup() {
	a.t.Helper()
	command := strings.ReplaceAll(setting(a.t, "backup_pre"), "/data", a.path("data"))
	if status, _, stderr := clitest.Unio(strings.Fields(command)[1:]...); status != 0 {
		a.t.Fatalf("%s: %s", command, stderr)
	}
}

func (a *app) retain(topic string) {
	a.t.Helper()
	client, _ := a.connect("ann", "hers")
	reason := client.PublishPacket(mqtt.Publish{
		Topic: []byte(topic), Payload: []byte("on"), QoS: 1, Retain: true,
	})
	if reason.Failed() {
		a.t.Fatalf("%s is refused: %v", topic, reason)
	}
}

func (a *app) expectRetained(want int) {
	a.t.Helper()
	client, _ := a.connect("ann", "hers")
	client.Subscribe("#", 0)
	client.Publish("end", "", 0)
	got := 0
	for client.Message().Retain {
		got++
	}
	if got != want {
		a.t.Errorf("%d messages are retained, not %d\n%s", got, want, a.Text())
	}
}

// startWithData returns an app with two retained messages. Its snapshot has only the first one.
func startWithData(t *testing.T) *app {
	t.Helper()
	a := install(t)
	a.start(`{}`)
	a.retain("first")
	a.beginBackup()
	a.retain("second")
	return a
}

// asRestored stops the app as a backup sees it, and removes what backups exclude.
func (a *app) asRestored() {
	a.t.Helper()
	a.Kill()
	if err := os.Remove(a.path("data/" + setting(a.t, "backup_exclude"))); err != nil {
		a.t.Fatal(err)
	}
}

// damageStore cuts off the files with a pattern, as a copy does that has read them too early.
func (a *app) damageStore(pattern string) {
	a.t.Helper()
	paths, err := filepath.Glob(a.path(storeFolder + "/" + pattern))
	if len(paths) == 0 {
		a.t.Fatalf("the store has no %s: %v", pattern, err)
	}
	for _, path := range paths {
		if err := os.Truncate(path, 0); err != nil {
			a.t.Fatal(err)
		}
	}
}

func TestATornCopyOfTheStoreIsReplacedByTheSnapshot(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"*.log", "MANIFEST-*"} {
		a := startWithData(t)
		a.asRestored()
		a.damageStore(pattern)
		a.start(`{}`)
		a.expectRetained(1)
	}
}

func TestAWholeCopyOfTheStoreIsPreferredToTheSnapshot(t *testing.T) {
	t.Parallel()
	a := startWithData(t)
	a.asRestored()
	a.start(`{}`)
	a.expectRetained(2)
}

func TestTheOptionDecidesAboutADamagedStore(t *testing.T) {
	t.Parallel()
	for choice, retained := range map[string]int{"salvage": 2, "discard": 0} {
		a := startWithData(t)
		a.Kill()
		a.damageStore("MANIFEST-*")
		a.launch(`{}`) // It must not go back to the old snapshot by itself.
		if a.Status() == 0 || !strings.Contains(a.Text(), "option damaged_store") {
			t.Fatal(a.Text())
		}
		options := `{"damaged_store": "` + choice + `"}`
		a.start(options)
		a.expectProblem("the store was damaged")
		a.expectRetained(retained)
		testenv.ReadFile(t, a.path(storeFolder+".damaged/PROGRESS"))

		a.retain("third")
		a.Terminate()
		a.start(options) // The option does nothing to a store that is whole.
		a.expectRetained(retained + 1)
	}
}

func TestARepairThatWasInterruptedIsCompleted(t *testing.T) {
	t.Parallel()
	a := startWithData(t)
	a.Terminate()
	if err := os.Rename(a.path(storeFolder), a.path(storeFolder+".new")); err != nil {
		t.Fatal(err)
	}
	a.start(`{}`)
	a.expectRetained(2)
}

func TestABackupWorksWithoutPersistence(t *testing.T) {
	t.Parallel()
	a := install(t)
	testenv.WriteFile(t, a.path("share/mosquitto/mine.conf"), "persistence false\n")
	a.start(`{"customize": {"active": true, "folder": "mosquitto"}}`)
	a.beginBackup()
	testenv.ReadFile(t, a.path("data/snapshot.tar"))
}

func TestAStoreThatIsMissingInTheBackupComesFromTheSnapshot(t *testing.T) {
	t.Parallel()
	a := startWithData(t)
	a.asRestored()
	if err := os.RemoveAll(a.path(storeFolder)); err != nil {
		t.Fatal(err)
	}
	a.start(`{}`)
	a.expectRetained(1)
}

func TestTheBackupOfAStoppedAppHasNoOldSnapshot(t *testing.T) {
	t.Parallel()
	a := startWithData(t)
	a.Terminate()
	a.asRestored()
	a.damageStore("MANIFEST-*")
	a.start(`{"damaged_store": "salvage"}`)
	a.expectRetained(2)
}

func TestAStoreThatBackupsMissIsAProblem(t *testing.T) {
	t.Parallel()
	a := install(t)
	testenv.WriteFile(t, a.path("share/mosquitto/mine.conf"), "persistence_file other.db\n")
	a.start(`{"customize": {"active": true, "folder": "mosquitto"}}`)
	a.expectProblem("no consistent snapshot")
}

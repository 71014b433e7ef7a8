//go:build e2e

package interop

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

var (
	validCertificate = []string{"TLS_Connect", "TLS_Receive_Maximum_Size_Fragments"}
	badCertificates  = []string{
		"TLS_Unsecure_Server_Cert", "TLS_Incorrect_Subject_Name_Server_Cert",
		"TLS_Expired_Server_Cert",
	}
	repeatedPackets = []string{"MQTT_Publish_Retry_No_Puback", "MQTT_Subscribe_Retry_No_Suback"}
)

// advise starts unio advise with a client of aws/advise.mjs. The function that it returns waits
// for the end, and checks that each test has the verdict, a regular expression.
func advise(t *testing.T, client, hold, verdict string, ids ...string) (check func()) {
	t.Helper()
	testenv.NPM(t, "aws")
	dir := t.TempDir()
	if status, _, errs := clitest.Unio("cert", "client", "lamp", "-d", dir); status != 0 {
		t.Fatal(errs)
	}
	junit := filepath.Join(dir, "report.xml")
	advisor := start(t, clitest.Binary, slices.Concat([]string{
		"advise", "--listen", "127.0.0.1:0", "--dir", dir, "--junit", junit,
		"--timeout", "55s", "--hold", hold, "--job-document", `{"operation":"blink"}`,
	}, ids)...)
	port, _, _ := strings.Cut(advisor.await("Listening on 127.0.0.1:"), " ")
	node := exec.Command("node", "aws/advise.mjs", client, port, dir)
	node.Env = append(os.Environ(), "AWS_EC2_METADATA_DISABLED=true")
	device := testenv.Talk(t, node)
	return func() {
		t.Helper()
		status := advisor.Status()
		device.Kill()
		t.Logf("%s\nThe device:\n%s", advisor.Text(), device.Text())
		if want := map[string]int{"FAIL": 1}[verdict]; status != want {
			t.Errorf("status %d, want %d", status, want)
		}
		report := testenv.ReadFile(t, junit)
		for _, id := range ids {
			line := regexp.MustCompile(verdict + " +" + id + ": ")
			if !line.MatchString(advisor.Text()) || !line.Match(report) {
				t.Errorf("a report has no %s", line)
			}
		}
	}
}

// The SDK's TLS library, s2n, pauses for 10 to 30 seconds after a bad certificate. So each of these
// tests has its own device, and they run together.
func TestAdvisePassesSDKv2InTheTLSTests(t *testing.T) {
	t.Parallel()
	checks := []func(){advise(t, "v2", "1s", "PASS", validCertificate...)}
	for _, id := range badCertificates {
		checks = append(checks, advise(t, "v2", "1s", "PASS", id))
	}
	for _, check := range checks {
		check()
	}
}

func TestAdviseFailsMQTTJSOnlyIfItDoesNotVerify(t *testing.T) {
	t.Parallel()
	advise(t, "mqttjs", "1s", "PASS", slices.Concat(validCertificate, badCertificates)...)()
	advise(t, "mqttjs-unverified", "1s", "FAIL", badCertificates...)()
}

func TestAdvisePassesSDKv2InMQTTShadowsAndJobs(t *testing.T) {
	t.Parallel()
	advise(t, "v2", "2s", "PASS", "MQTT_Connect", "MQTT_Publish", "MQTT_Subscribe",
		"MQTT_Client_Puback_Qos1", "MQTT_Persistent_Session_Happy_Case",
		"Shadow_Update_Reported_State", "Job_Execution")()
	advise(t, "v2-ping", "1s", "PASS", "MQTT_No_Ack_PingResp")()
}

func TestAdviseWarnsThatSDKv2RepeatsOnlyAfterAReconnect(t *testing.T) {
	t.Parallel()
	advise(t, "v2-3.1.1", "2s", "WARNING", repeatedPackets...)()
	advise(t, "v2", "1s", "SKIP", repeatedPackets...)()
}

// The client has no jitter, because random waits may happen to shrink. A busy machine adds some.
func TestAdviseSeesTheBackoffOfSDKv2(t *testing.T) {
	t.Parallel()
	advise(t, "v2-backoff", "500ms", "(WARNING|PASS)", "MQTT_Connect_Jitter_Backoff_Retries")()
}

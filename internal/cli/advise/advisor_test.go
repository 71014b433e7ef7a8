package advise

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/xml"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// examine runs tests against a device with these faults, in virtual time. If interrupt is not 0,
// the run is canceled after it.
func examine(t *testing.T, interrupt time.Duration, faults string, ids ...string) (r []result) {
	t.Helper()
	chosen, err := choose(ids)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		ca, err := newAuthority(pkix.Name{CommonName: "test"})
		if err != nil {
			t.Fatal(err)
		}
		a := advisor{options: &options{
			timeout: 5 * time.Minute, hold: 35 * time.Second,
			desired: `{"power":"on"}`, jobDocument: `{}`,
		}}
		if a.certs, err = issue(ca, []string{"localhost"}); err != nil {
			t.Fatal(err)
		}
		d := device{faults: strings.Split(faults, ", "), roots: x509.NewCertPool()}
		d.roots.AddCert(ca.Cert)
		l := memnet.Listen()
		ctx, cancel := context.WithCancel(t.Context())
		if interrupt > 0 {
			time.AfterFunc(interrupt, cancel)
		}
		var running sync.WaitGroup
		running.Go(func() { d.run(ctx, l.Dial) })
		r = a.run(ctx, l, chosen, io.Discard, io.Discard)
		cancel()
		running.Wait()
	})
	return r
}

func TestGoodDevicePassesAllTests(t *testing.T) {
	t.Parallel()
	if results := examine(t, 0, ""); count(results, passed) != 16 {
		t.Errorf("%v", results)
	}
}

func TestEachFaultGetsItsVerdict(t *testing.T) {
	t.Parallel()
	const backoff = "MQTT_Connect_Jitter_Backoff_Retries"
	failing := map[string]bool{}
	for _, c := range []struct {
		id, faults string
		verdict    verdict
		reason     string
	}{
		{"TLS_Connect", "trusts nobody", failed, "must trust ca.crt"},
		{"TLS_Connect", "no TLS", failed, "began no TLS"},
		{"TLS_Connect", "absent", failed, "expected a connection within 5m"},
		{"TLS_Unsecure_Server_Cert", "ignores the CA", failed, "accepted a certificate"},
		{"TLS_Unsecure_Server_Cert", "trusts nobody", failed, "hung up on the valid"},
		{"TLS_Unsecure_Server_Cert", "ignores the name", passed, "hung up"},
		{"TLS_Incorrect_Subject_Name_Server_Cert", "ignores the name", failed, "accepted"},
		{"TLS_Incorrect_Subject_Name_Server_Cert", "ignores the CA", passed, "hung up"},
		{"TLS_Expired_Server_Cert", "ignores the date", failed, "accepted an expired"},
		{"TLS_Expired_Server_Cert", "ignores the name", passed, "hung up"},
		{"TLS_Receive_Maximum_Size_Fragments", "small buffer", failed, "hung up instead"},
		{"TLS_Receive_Maximum_Size_Fragments", "5.0, small packets", skipped, "Size, 1000"},
		{"MQTT_Connect", "garbage", failed, "not with CONNECT"},
		{"MQTT_Connect", "short CONNECT", failed, "invalid packet"},
		{"MQTT_Publish", "idle", failed, "expected PUBLISH"},
		{"MQTT_Subscribe", "idle", failed, "expected SUBSCRIBE"},
		{"MQTT_Client_Puback_Qos1", "no PUBACK", failed, "expected PUBACK"},
		{"MQTT_Client_Puback_Qos1", "wrong PUBACK", failed, "packet id 2, not 1"},
		{"mqtt_client_puback_QoS1", "small buffer", passed, `"commands/advise"`},
		{"MQTT_Persistent_Session_Happy_Case", "clean session", failed, "Clean Session"},
		{"MQTT_Persistent_Session_Happy_Case", "5.0", failed, "Session Expiry"},
		{"MQTT_Persistent_Session_Happy_Case", "resubscribes", failed, "again"},
		{"MQTT_Persistent_Session_Happy_Case", "subscribes twice", passed, "resumed"},
		{"Shadow_Update_Reported_State", "bad shadow", failed, "was rejected: Expected"},
		{"Shadow_Update_Reported_State", "markup", failed, "--thing"},
		{"Shadow_Update_Reported_State", "polls", passed, "reported"},
		{"Job_Execution", "fails jobs", failed, "as FAILED"},
		{"Job_Execution", "wrong version", failed, "VersionMismatch"},
		{"Job_Execution", "polls", passed, "completed"},
		{"MQTT_Publish_Retry_No_Puback", "never repeats", failed, "after a reconnect"},
		{"MQTT_Publish_Retry_No_Puback", "new ids, clean session", failed, "packet id 2"},
		{"MQTT_Publish_Retry_No_Puback", "other content", failed, "another PUBLISH"},
		{"MQTT_Publish_Retry_No_Puback", "repeats late", warned, "only after a reconnect"},
		{"MQTT_Publish_Retry_No_Puback", "no DUP", warned, "DUP"},
		{"MQTT_Publish_Retry_No_Puback", "5.0", skipped, "forbids"},
		{"MQTT_Subscribe_Retry_No_Suback", "new ids", failed, "packet id 1"},
		{"MQTT_Subscribe_Retry_No_Suback", "5.0", skipped, "forbids"},
		{"MQTT_No_Ack_PingResp", "waits for ever", failed, "expected a hang-up"},
		{"MQTT_No_Ack_PingResp", "no keep alive", failed, "keep alive is 0"},
		{backoff, "constant waits", failed, "do not grow"},
		{backoff, "waits for ever", failed, "CONNACK does not come"},
		{backoff, "no jitter", warned, "no jitter: [2s 4s 8s 16s 32s], then [2s 4s 8s 16s 32s]"},
	} {
		failing[c.id] = failing[c.id] || c.verdict == failed
		t.Run(c.id+"/"+c.faults, func(t *testing.T) {
			t.Parallel()
			r := examine(t, 0, c.faults, c.id)[0]
			if r.verdict != c.verdict || !strings.Contains(r.reason, c.reason) {
				t.Errorf("%v\nwant %s with %q", r, c.verdict, c.reason)
			}
		})
	}
	for _, id := range ids() {
		if !failing[id] {
			t.Errorf("no device fails %s", id)
		}
	}
}

func TestFullJitterCountsAsGrowth(t *testing.T) {
	t.Parallel()
	const s = time.Second
	o := judge([2]round{{s, 4 * s, s / 2, 12 * s, 3 * s}, {2 * s, s, 7 * s, s, 25 * s}})
	if o.verdict != passed {
		t.Error(o)
	}
}

func TestInterruptFailsTheTestsThatAreLeft(t *testing.T) {
	t.Parallel()
	r := examine(t, 15*time.Second, "", "MQTT_Connect", "MQTT_No_Ack_PingResp", "MQTT_Publish")
	if r[0].verdict != passed || count(r, failed) != 2 || r[1].took > 15*time.Second ||
		!strings.HasPrefix(r[1].reason, "not finished") {
		t.Error(r)
	}
}

func TestTextOfTheDeviceStaysTextInReports(t *testing.T) {
	t.Parallel()
	results := examine(t, 0, "markup, 5.0", "MQTT_Connect", "MQTT_Publish_Retry_No_Puback")
	results = append(results, examine(t, 0, "fails jobs", "Job_Execution")...)
	results = append(results, examine(t, 0, "garbage", "MQTT_Connect")...)
	path := filepath.Join(t.TempDir(), "report.xml")
	if err := writeJUnit(path, results); err != nil {
		t.Fatal(err)
	}
	var suite junitSuite
	if err := xml.Unmarshal(testenv.ReadFile(t, path), &suite); err != nil {
		t.Fatal(err)
	}
	if len(suite.Cases) != 4 || suite.Failures != 2 || suite.Skipped != 1 ||
		!strings.Contains(suite.Cases[0].Output, `"</testcase>&\""`) {
		t.Fatalf("%+v", suite)
	}
	for i, r := range results {
		c := suite.Cases[i]
		if strings.ContainsAny(r.String(), "\n\x1b") || c.Output != r.String() ||
			(c.Failure != nil) != (r.verdict == failed) ||
			(c.Skipped != nil) != (r.verdict == skipped) {
			t.Errorf("%q became %+v", r, c)
		}
	}
}

package advise

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// test is a test of Device Advisor.
type test struct {
	id   string
	must string // what the device must do
	// run returns errLost to start again with the device's next connection. Another error fails
	// the test.
	run func(*trial) (outcome, error)
}

var tests = []test{
	{"TLS_Connect", "accept a valid certificate", tlsConnect},
	{"TLS_Unsecure_Server_Cert", "refuse a certificate of an unknown CA", refuses(unknownCA)},
	{
		"TLS_Incorrect_Subject_Name_Server_Cert", "refuse a certificate for another name",
		refuses(wrongName),
	},
	{"TLS_Expired_Server_Cert", "refuse an expired certificate", refuses(expired)},
	{"TLS_Receive_Maximum_Size_Fragments", "subscribe with QoS 1, and take 64 KB", fragments},
	{"MQTT_Connect", "send CONNECT", connects},
	{"MQTT_Publish", "publish a message", publishes},
	{"MQTT_Subscribe", "subscribe", subscribes},
	{"MQTT_Client_Puback_Qos1", "subscribe with QoS 1, and acknowledge a message", acknowledges},
	{"MQTT_Persistent_Session_Happy_Case", "subscribe with QoS 1, and resume its session", resumes},
	{"Shadow_Update_Reported_State", "report the desired state", reportsState},
	{"Job_Execution", "complete a job", executesJob},
	{"MQTT_Publish_Retry_No_Puback", "publish with QoS 1, and repeat it", repeatsPublish},
	{"MQTT_Subscribe_Retry_No_Suback", "subscribe, and repeat it", repeatsSubscribe},
	{"MQTT_No_Ack_PingResp", "hang up on a silent server", noticesSilence},
	{"MQTT_Connect_Jitter_Backoff_Retries", "reconnect with backoff and jitter", backsOff},
}

func ids() (all []string) {
	for _, t := range tests {
		all = append(all, t.id)
	}
	return all
}

// choose returns the tests with these ids, or all. Case is ignored, because AWS's manual has both
// Qos1 and QoS1.
func choose(ids []string) (chosen []test, err error) {
	if len(ids) == 0 {
		return tests, nil
	}
	for _, id := range ids {
		i := slices.IndexFunc(tests, func(t test) bool { return strings.EqualFold(t.id, id) })
		if i < 0 {
			return nil, fmt.Errorf("unknown test %q: 'unio advise --list' lists the tests", id)
		}
		chosen = append(chosen, tests[i])
	}
	return chosen, nil
}

// advisor has what the tests of one run share.
type advisor struct {
	*options
	certs    certificates
	arrivals chan net.Conn // unbuffered: further connections wait in the listener's backlog
	trusted  bool          // the device has accepted the valid certificate
}

// run runs tests, and prints each result. It closes the listener.
func (a *advisor) run(
	ctx context.Context, l net.Listener, chosen []test, out, progress io.Writer,
) (results []result) {
	var accepting sync.WaitGroup
	defer accepting.Wait()
	defer l.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a.arrivals = make(chan net.Conn)
	accepting.Go(func() { cancel(a.accept(ctx, l)) })
	for _, test := range chosen {
		if ctx.Err() == nil {
			fmt.Fprintf(progress, "Running %s: the device must %s.\n", test.id, test.must)
		}
		began := time.Now()
		r := result{id: test.id, outcome: a.try(ctx, test)}
		r.took = time.Since(began)
		r.print(out, a.asJSON)
		results = append(results, r)
	}
	return results
}

func (a *advisor) accept(ctx context.Context, l net.Listener) error {
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		select {
		case a.arrivals <- c:
		case <-ctx.Done():
			return c.Close()
		}
	}
}

// try runs a test until it has an outcome.
func (a *advisor) try(ctx context.Context, test test) outcome {
	t := &trial{advisor: a, ctx: ctx, deadline: time.Now().Add(a.timeout)}
	for ctx.Err() == nil {
		o, err := test.run(t)
		t.hangUp()
		switch {
		case ctx.Err() != nil: // it has closed the connection, not the device
		case err == nil:
			return o
		case errors.Is(err, errLost):
			t.note = fmt.Sprintf("; a connection ended before %s", t.want)
		case errors.Is(err, os.ErrDeadlineExceeded):
			return fail("expected %s within %v%s", t.want, a.timeout, t.note)
		default:
			return fail("%v", err)
		}
	}
	return fail("not finished: %v", context.Cause(ctx))
}

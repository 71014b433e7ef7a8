package things_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/uniomq/unio/mqtt"
)

const locationRequest = "$aws/device_location/lamp/get_position_estimate"

func TestARequestThatUnioDoesNotServeIsRejectedAndCounted(t *testing.T) {
	t.Parallel()
	s := start(t)
	const thing, command = "$aws/things/lamp/", "$aws/commands/things/lamp/executions/e/response/"
	c := s.addTenant("a")
	for _, test := range [][2]string{
		{thing + "defender/metrics/json", `defender/metrics/json/rejected {"status":"REJECTED"`},
		{thing + "defender/metrics/cbor", thing + "defender/metrics/cbor/rejected ...hREJECTED"},
		{thing + "shadow/list", thing + `shadow/list/rejected {"clientToken":"t","code":400`},
		{thing + "shadow/name/a b/get", `a b/get/rejected {"clientToken":"t","code":400`},
		{thing + "jobs/j/other", thing + `jobs/j/other/rejected ..."code":"InvalidTopic"`},
		{thing + "streams/s/put/json", thing + `streams/s/rejected/json ..."o":"InvalidTopic"`},
		{command + "json", command + `rejected/json ...does not have commands","executionId":"e"`},
		{locationRequest, locationRequest + `/rejected {"errorCode":400..."messageId":"m"`},
		{thing + "tunnels/notify", ""},
		{thing + "other", ""},
		// These are no requests, and are not counted.
		{thing + "shadow/update/accepted", ""},
		{"$aws/commands/things/lamp/executions/e/request/json", ""},
	} {
		c.Publish(test[0], `{"clientToken":"t","MessageId":"m"}`, 0)
		var got string
		for _, p := range c.Ping() {
			got += string(p.Topic) + " " + string(p.Payload)
		}
		if !fits(got, test[1]) || test[1] == "" && got != "" {
			t.Errorf("%s: got %q, want %s", test[0], got, test[1])
		}
	}
	if code := c.Publish(thing+"shadow/update/accepted", "{}", 1); code != mqtt.NotAuthorized {
		t.Errorf("a forged response got %v", code)
	}
	s.has(s.metrics(), "\nunio_things_unserved_requests_total 10\n")
}

func TestAnApplicationOnAnyNodeCanServeAnOrdinaryTopicOfAWS(t *testing.T) {
	t.Parallel()
	nodes := cluster(t)
	device := nodes[0].connect("lamp", "")
	// The rejection comes before the request is routed, so it must not match the subscription.
	const otherRequest = "$aws/device_location/other/get_position_estimate"
	device.Publish(otherRequest, "{}", 0)
	nodes[0].gets(device, otherRequest+"/rejected")
	application := nodes[1].connect("application", "", locationRequest)
	device.Publish(locationRequest, "where", 0)
	nodes[1].gets(application, locationRequest+" where")
	if more := device.Ping(); len(more) > 0 {
		t.Errorf("the device got %s", more[0].Topic)
	}
}

// metrics returns the broker's metrics as Prometheus gets them.
func (s *site) metrics() string {
	s.Helper()
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", s.config.AdminSocket)
		},
	}
	response, err := (&http.Client{Transport: transport}).Get("http://localhost/metrics")
	s.check(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	s.check(err)
	return string(text)
}

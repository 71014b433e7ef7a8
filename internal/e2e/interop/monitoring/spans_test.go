//go:build e2e

package monitoring

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	collector "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// TestACollectorGetsTheSpansOfAMessage has a collector that only decodes what it gets.
func TestACollectorGetsTheSpansOfAMessage(t *testing.T) {
	names := make(chan string, 100)
	c := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		var request collector.ExportTraceServiceRequest
		if err != nil || proto.Unmarshal(body, &request) != nil {
			t.Errorf("got %q, %v", body, err)
			return
		}
		for _, span := range request.ResourceSpans[0].ScopeSpans[0].Spans {
			names <- fmt.Sprintf("%s %x", span.Name, span.TraceId)
		}
	}))
	defer c.Close()

	broker := clitest.StartNode(t, "allow_anonymous true", "admin_listener off",
		"otlp_endpoint "+c.URL, "otlp_sample_ratio 0")
	port := fmt.Sprint(broker.Port)

	const trace = "0af7651916cd43dd8448eb211c80319c"
	run(t, "", "pub", "-p", port, "-V", "5", "-t", "a", "-m", "x", "-D", "publish", "user-property",
		"traceparent", "00-"+trace+"-b7ad6b7169203331-01")
	for _, want := range []string{"route " + trace, "PUBLISH " + trace} {
		if got := testenv.Receive(t, names); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

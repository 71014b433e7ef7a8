//go:build e2e && linux

package move

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/uniomq/unio/internal/testkit/awsproxy"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// inNamespace is set in the environment of a test that runs in a network namespace of its own.
const inNamespace = "UNIO_TEST_IN_NAMESPACE"

// runInNamespace runs the test again in a new network namespace, where the default ports are free
// and no other host can be reached.
func runInNamespace(t *testing.T) {
	testenv.Root(t)
	testenv.Program(t, "ip", "iproute2")
	testenv.NPM(t, "../aws")
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `ip link set lo up && exec "$@"`, "sh",
		os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), inNamespace+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatalf("the test in the namespace: %v", err)
	}
}

// startBroker starts a broker with one port for all of AWS's protocols, and returns an access key.
func startBroker(t *testing.T, certs, port string) (key aws.Credentials) {
	c := nodetest.OnPort(t, "things true", "listener "+port+" 127.0.0.1", "aws_endpoint true",
		"certfile "+certs+"/127.0.0.1.crt", "keyfile "+certs+"/127.0.0.1.key")
	c.DataDir = c.Dir
	n := clitest.NewNode(t, c)
	n.Start()
	var made struct{ ID, Secret string }
	request := map[string]any{"name": "move", "admin": true}
	if err := n.Admin().Do(t.Context(), "POST", "/thing-keys", nil, request, &made); err != nil {
		t.Fatal(err)
	}
	return aws.Credentials{AccessKeyID: made.ID, SecretAccessKey: made.Secret}
}

func TestARunningFleetMissesNoDeltaAfterItsMove(t *testing.T) {
	if os.Getenv(inNamespace) == "" {
		runInNamespace(t)
		return
	}
	const awsPort, unioPort = "1443", "2443"
	dir := t.TempDir()
	if status, _, errs := clitest.Unio("cert", "server", "127.0.0.1", "-d", dir); status != 0 {
		t.Fatal(errs)
	}
	awsKey, unioKey := startBroker(t, dir, awsPort), startBroker(t, dir, unioPort)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(testenv.ReadFile(t, filepath.Join(dir, "ca.crt")))
	proxy := &awsproxy.Proxy{
		Next: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}},
		Key:  awsKey, Rate: 20, PageSize: 5,
	}
	standIn := &url.URL{Scheme: "https", Host: "127.0.0.1:" + awsPort}
	front := httputil.NewSingleHostReverseProxy(standIn)
	front.Transport = proxy
	server := httptest.NewServer(front)
	defer server.Close()

	script, err := filepath.Abs("../aws/move.mjs")
	if err != nil {
		t.Fatal(err)
	}
	node := exec.Command("node", script, clitest.Binary, server.URL,
		awsPort, awsKey.AccessKeyID, awsKey.SecretAccessKey,
		unioPort, unioKey.AccessKeyID, unioKey.SecretAccessKey)
	node.Dir = dir
	node.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "AWS_EC2_METADATA_DISABLED=true",
		"NODE_NO_WARNINGS=1",
	}
	out, err := node.CombinedOutput()
	t.Logf("%s\n%d served, %d throttled", out, proxy.Served.Load(), proxy.Throttled.Load())
	if err != nil || proxy.Throttled.Load() == 0 || proxy.Writes.Load() > 0 {
		t.Errorf("%v, with %d writes to AWS", err, proxy.Writes.Load())
	}
}

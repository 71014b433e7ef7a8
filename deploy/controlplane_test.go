//go:build e2e

package deploy

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// controlPlane is etcd, kube-apiserver, the controller manager and the scheduler, on loopback.
type controlPlane struct {
	dir   string
	url   string
	token string
}

// startControlPlane starts the programs, which end with the test. It points kubectl and helm at
// them, and away from the user's own configuration.
func startControlPlane(t *testing.T) *controlPlane {
	t.Helper()
	ports := freePorts(t, 3)
	etcd, peer := "http://127.0.0.1:"+ports[0], "http://127.0.0.1:"+ports[1]
	c := &controlPlane{dir: t.TempDir(), url: "https://127.0.0.1:" + ports[2], token: rand.Text()}
	key := filepath.Join(c.dir, "accounts.key")
	tokens := filepath.Join(c.dir, "tokens.csv")
	kubeconfig := filepath.Join(c.dir, "kubeconfig")
	writeFile(t, key, newKey(t))
	writeFile(t, tokens, c.token+",admin,admin,system:masters\n")
	writeFile(t, kubeconfig, fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: test,
  clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}],
  users: [{name: test, user: {token: %q}}],
  contexts: [{name: test, context: {cluster: test, user: test}}]}`,
		c.url, c.certificate(), c.token))
	c.isolateClients(t, kubeconfig)

	c.start(t, "etcd", "--data-dir="+filepath.Join(c.dir, "etcd"),
		"--listen-client-urls="+etcd, "--advertise-client-urls="+etcd, "--listen-peer-urls="+peer,
		"--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer)
	c.start(t, "kube-apiserver", "--etcd-servers="+etcd, "--cert-dir="+c.dir,
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port="+ports[2],
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
		"--token-auth-file="+tokens, "--authorization-mode=RBAC",
		"--service-account-issuer="+c.url, "--service-account-key-file="+key,
		"--service-account-signing-key-file="+key,
		// No controller removes this taint, because the nodes have no kubelet.
		"--disable-admission-plugins=TaintNodesByCondition")
	eventually(t, "the API server is ready", func() bool {
		_, err := c.request(http.MethodGet, "/readyz", "")
		return err == nil
	})
	common := []string{"--kubeconfig=" + kubeconfig, "--secure-port=0", "--leader-elect=false"}
	c.start(t, "kube-scheduler", common...)
	c.start(t, "kube-controller-manager", append(common, "--controllers=statefulset,"+
		"garbagecollector,serviceaccount,persistentvolume-binder,pvc-protection")...)
	return c
}

func (c *controlPlane) certificate() string { return filepath.Join(c.dir, "apiserver.crt") }

// isolateClients sets the environment of kubectl and helm for the rest of the test.
func (c *controlPlane) isolateClients(t *testing.T, kubeconfig string) {
	t.Helper()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "HELM_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("KUBECONFIG", kubeconfig)
	t.Setenv("KUBECACHEDIR", filepath.Join(c.dir, "cache"))
}

// start runs a program until the test ends, and shows the end of its log if the test has failed.
func (c *controlPlane) start(t *testing.T, program string, args ...string) {
	t.Helper()
	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdout, cmd.Stderr = &log, &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // also after a timeout
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v (conda-forge has kubernetes-server and etcd)", err)
	}
	t.Cleanup(func() {
		err := cmd.Wait()
		if t.Failed() {
			t.Logf("%s: %v\n%s", program, err, log.Bytes()[max(0, log.Len()-2000):])
		}
	})
}

// request sends JSON to the API server. The body of a PATCH is a merge patch.
func (c *controlPlane) request(method, path, body string) ([]byte, error) {
	certificate, err := os.ReadFile(c.certificate())
	if err != nil {
		return nil, err
	}
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(certificate)
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: authorities}, DisableKeepAlives: true,
	}}
	request, err := http.NewRequestWithContext(context.Background(), method, c.url+path,
		strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s", method, path, answer)
	}
	return answer, err
}

func (c *controlPlane) get(t *testing.T, path string, object any) {
	t.Helper()
	answer, err := c.request(http.MethodGet, path, "")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(answer, object); err != nil {
		t.Fatal(err)
	}
}

// create posts an object, whose JSON is made like the text of fmt.Sprintf.
func (c *controlPlane) create(t *testing.T, path, format string, args ...any) {
	t.Helper()
	if _, err := c.request(http.MethodPost, path, fmt.Sprintf(format, args...)); err != nil {
		t.Fatal(err)
	}
}

func freePorts(t *testing.T, count int) []string {
	t.Helper()
	ports := make([]string, count)
	for i := range ports {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		ports[i] = strings.TrimPrefix(listener.Addr().String(), "127.0.0.1:")
	}
	return ports
}

func newKey(t *testing.T) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}))
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// run runs a program that must succeed, and returns its output.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// eventually polls a condition, and fails the test after three minutes.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	deadline := time.Now().Add(3 * time.Minute)
	for range time.Tick(250 * time.Millisecond) {
		if holds() {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

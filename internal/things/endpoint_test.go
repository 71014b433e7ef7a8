package things_test

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/coder/websocket"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/mqtt"
)

// endpoint is a site with a listener that has aws_endpoint.
type endpoint struct {
	*site
	address string
}

func startEndpoint(t *testing.T, lines ...string) endpoint {
	t.Helper()
	port := testenv.FreePort(t)
	s := newSite(t)
	s.config.Lines = append(s.config.Lines, fmt.Sprint("listener ", port, " 127.0.0.1"),
		"aws_endpoint true", "certfile DIR/crt", "keyfile DIR/key")
	s.config.Lines = append(s.config.Lines, lines...)
	s.run()
	s.do("POST", "/thing-keys", object{"name": "test", "admin": true}, &s.key)
	return endpoint{s, fmt.Sprint("127.0.0.1:", port)}
}

// dialAs connects by TLS with a server name. pair may be nil, and alpn empty.
func (e endpoint) dialAs(host, alpn string, pair *pki.Pair) net.Conn {
	e.Helper()
	c := &tls.Config{InsecureSkipVerify: true, ServerName: host}
	if alpn != "" {
		c.NextProtos = []string{alpn}
	}
	if pair != nil {
		c.Certificates = []tls.Certificate{{
			Certificate: [][]byte{pair.Cert.Raw}, PrivateKey: pair.Key,
		}}
	}
	conn, err := tls.Dial("tcp", e.address, c)
	e.check(err)
	e.Cleanup(func() { _ = conn.Close() })
	e.has("<"+conn.ConnectionState().NegotiatedProtocol+">", "<"+alpn+">")
	return conn
}

// over returns an HTTP client that uses one connection.
func over(conn net.Conn) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
	}}
}

// status returns the status of the response to an unsigned GET request.
func (e endpoint) status(conn net.Conn, path string) string {
	e.Helper()
	response, err := over(conn).Get("http://host" + path)
	e.check(err)
	e.check(response.Body.Close())
	return response.Status + " " + response.Header.Get("X-Amzn-Errortype")
}

// upgrade opens a WebSocket with a signed URL.
func (e endpoint) upgrade(conn net.Conn) net.Conn {
	e.Helper()
	return e.upgradeFor(conn, "iotdevicegateway", "/mqtt")
}

// upgradeFor is upgrade with a signature for a service and a path.
func (e endpoint) upgradeFor(conn net.Conn, service, path string) net.Conn {
	e.Helper()
	r, err := http.NewRequest(http.MethodGet, "http://host"+path, nil)
	e.check(err)
	const emptyHash = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	key := aws.Credentials{AccessKeyID: e.key.ID, SecretAccessKey: e.key.Secret}
	signed, _, err := v4.NewSigner().PresignHTTP(e.Context(), key, r, emptyHash, service, "any",
		time.Now())
	e.check(err)
	//nolint:bodyclose // The library closes it.
	ws, _, err := websocket.Dial(e.Context(), signed,
		&websocket.DialOptions{HTTPClient: over(conn), Subprotocols: []string{"mqtt"}})
	e.check(err)
	e.Cleanup(func() { _ = ws.CloseNow() })
	return websocket.NetConn(e.Context(), ws, websocket.MessageBinary)
}

// newDevice registers a certificate that may do everything.
func (e endpoint) newDevice() *pki.Pair {
	e.Helper()
	pair := selfSigned(e.site, "device", time.Hour)
	e.script(fmt.Sprintf(`
		POST /policies/all {"policyDocument":%s}
		POST /certificate/register-no-ca {"certificatePem":%s,"status":"ACTIVE"}
		PUT /target-policies/all {"target":"arn:aws:iot:r:1:cert/%s"}`,
		policy("Allow iot:* *"), quote(string(pair.CertPEM())), certs.Fingerprint(pair.Cert)))
	return pair
}

func TestOnePortServesMQTTWebSocketAndTheAPIs(t *testing.T) {
	t.Parallel()
	e := startEndpoint(t)
	device := e.newDevice()
	watcher := e.connect("watcher", "", "hello/#")
	for _, alpn := range []string{"x-amzn-mqtt-ca", "mqtt", ""} {
		c := e.login(e.dialAs("", alpn, device), "by"+alpn, "", mqtt.Success)
		e.publishes(c, "hello/tls", true)
		e.gets(watcher, "hello/tls")
		e.login(e.dialAs("", alpn, nil), "stranger", "", mqtt.NotAuthorized)
	}
	for _, alpn := range []string{"x-amzn-http-ca", "http/1.1", ""} {
		c := e.login(e.upgrade(e.dialAs("", alpn, nil)), "signed"+alpn, "", mqtt.Success)
		e.publishes(c, "hello/ws", true)
		e.gets(watcher, "hello/ws")
		e.has(e.status(e.dialAs("", alpn, device), "/things/a/shadow"), "404...ResourceNotFound")
		e.has(e.status(e.dialAs("", alpn, nil), "/things/a/shadow"), "403")
	}
	e.has(e.status(e.dialAs("", "", nil), "/mqtt"), "426")
	e.has(e.status(e.dialAs("", "", device), "/mqtts"), "UnknownOperation")

	// A connection that has sent nothing does not delay the end.
	e.dialAs("", "", nil)
	e.restart()
	e.login(e.dialAs("", "", device), "again", "", mqtt.Success)
}

func TestTheProtocolsOfOnePortHaveLimitsOfTheirOwn(t *testing.T) {
	t.Parallel()
	e := startEndpoint(t, "max_connections 2", "max_http_connections 2")
	device := e.newDevice()
	e.login(e.dialAs("", "mqtt", device), "first", "", mqtt.Success)
	e.login(e.upgrade(e.dialAs("", "", nil)), "second", "", mqtt.Success)
	e.login(e.dialAs("", "", device), "third", "", mqtt.ServerBusy)
	var open []net.Conn
	for range 3 {
		conn := e.dialAs("", "", device)
		_, err := fmt.Fprint(conn, "GET /things/a/shadow HTTP/1.1\r\nHost: h\r\n\r\n")
		e.check(err)
		_, err = conn.Read(make([]byte, 4096))
		e.check(err)
		open = append(open, conn)
	}
	e.has(e.status(open[0], "/things/a/shadow"), "404")

	e.dialAs("", "", nil)
	e.dialAs("", "", nil)
	if conn, err := tls.Dial("tcp", e.address, &tls.Config{InsecureSkipVerify: true}); err == nil {
		_ = conn.Close()
		t.Error("a third connection without a protocol was accepted")
	}
}

func TestOnePortFindsTenantsByTheirHost(t *testing.T) {
	t.Parallel()
	e := startEndpoint(t, "tenant_from host")
	e.do("POST", "/tenants", object{"name": "acme"}, nil)
	e.do("POST", "/thing-keys?tenant=acme", object{"name": "test", "admin": true}, &e.key)
	device := e.newDevice()
	const host = "acme.iot.example"
	listening := e.login(e.upgrade(e.dialAs(host, "", nil)), "signed", "", mqtt.Success)
	listening.Subscribe("hello", 0)
	publisher := e.login(e.dialAs(host, "x-amzn-mqtt-ca", device), "d", "", mqtt.Success)
	e.publishes(publisher, "hello", true)
	e.gets(listening, "hello")
	e.has(e.status(e.dialAs(host, "", device), "/things/a/shadow"), "404")
	e.has(e.status(e.dialAs("other.iot.example", "", device), "/things/a/shadow"), "403")
}

// That SDK has a WebSocket client of its own, which departs from RFC 6455, and signs for the
// service iotdata.
func TestTheUpgradeRequestOfTheFirstSDKForPython(t *testing.T) {
	t.Parallel()
	port := testenv.FreePort(t)
	e := startEndpoint(t, fmt.Sprint("listener ", port, " 127.0.0.1"), "protocol websockets")
	e.login(e.upgradeFor(e.dialAs("", "", nil), "iotdata", "/mqtt"), "c", "", mqtt.Success)
	forShadow := e.upgradeFor(testenv.Dial(t, fmt.Sprint("127.0.0.1:", port)), "iotdata",
		"/things/a/shadow")
	e.login(forShadow, "c", "", mqtt.NotAuthorized)

	conn := e.dialAs("", "", nil)
	_, err := fmt.Fprintf(conn, "GET /mqtt HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\n"+
		"Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: mqttv3.1\r\n"+
		"sec-websocket-key: %s\r\n\r\n", base64.StdEncoding.EncodeToString(make([]byte, 128)))
	e.check(err)
	response := make([]byte, 1024)
	n, err := conn.Read(response)
	e.check(err)
	e.has(string(response[:n]), "HTTP/1.1 101 ...\r\nsec-websocket-accept: ")
}

//go:build e2e && unix

package listeners

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// mqttConnect is a CONNECT packet of MQTT 3.1.1 with an empty client id.
const mqttConnect = "\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00"

// upgrade is an HTTP request that upgrades the connection to WebSocket.
const upgrade = "GET /mqtt HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: " +
	"Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n" +
	"Sec-WebSocket-Protocol: mqtt\r\n\r\n"

// frame is a WebSocket frame from a client, with a mask of zeros (RFC 6455, 5.2).
func frame(opcode byte, payload string) string {
	head := []byte{0x80 | opcode, 0x80 | byte(len(payload))}
	if len(payload) > 125 {
		head = binary.BigEndian.AppendUint16([]byte{0x80 | opcode, 0x80 | 126},
			uint16(len(payload)))
	}
	return string(head) + "\x00\x00\x00\x00" + payload
}

// clientHello returns the first message of a TLS client.
func clientHello(t *testing.T) string {
	t.Helper()
	a, b := net.Pipe()
	hello := make(chan string, 1)
	go func() {
		p := make([]byte, 16<<10)
		n, _ := b.Read(p)
		hello <- string(p[:n])
		_ = b.Close()
	}()
	_ = tls.Client(a, &tls.Config{ServerName: "localhost"}).Handshake()
	_ = a.Close()
	return testenv.Receive(t, hello)
}

// bystander starts a client that sends messages to itself. The returned function ends it, and
// returns the longest time that a message took.
func bystander(t *testing.T, port int) (stop func() time.Duration) {
	t.Helper()
	c := clitest.Dial(t, port, mqtt.V311)
	c.Connect(mqtt.Connect{CleanStart: true})
	c.Subscribe("b", 0)
	var wg sync.WaitGroup
	var longest time.Duration
	quit, pace := make(chan struct{}), time.NewTicker(5*time.Millisecond)
	wg.Go(func() {
		defer pace.Stop()
		for {
			select {
			case <-quit:
				return
			case <-pace.C:
			}
			began := time.Now()
			err := c.TrySend(&mqtt.Publish{Topic: []byte("b"), Payload: []byte("hello")})
			if err == nil {
				_, err = c.TryReceive()
			}
			if err != nil {
				t.Errorf("bystander: %v", err)
				return
			}
			longest = max(longest, time.Since(began))
		}
	})
	return func() time.Duration {
		close(quit)
		wg.Wait()
		return longest
	}
}

// badClient is a client that speaks the wrong protocol for a listener, or sends invalid data.
type badClient struct {
	name string
	port int
	wrap func(net.Conn) net.Conn // adds TLS; may be nil
	send string
	line string // pattern for the line in the broker's log
	said string // part of the broker's answer

	from string // the client's address
	got  string // the broker's answer
	took time.Duration
	err  error
}

// play connects, sends the data, and waits until the broker closes the connection.
func (c *badClient) play() {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(c.from)}, Timeout: patience}
	nc, err := d.Dial("tcp4", fmt.Sprintf("127.0.0.1:%d", c.port))
	if err != nil {
		c.err = err
		return
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(patience))
	if c.wrap != nil {
		nc = c.wrap(nc)
	}
	began := time.Now()
	var wg sync.WaitGroup
	// the broker may close the connection before it has read everything
	wg.Go(func() { _, _ = io.WriteString(nc, c.send) })
	var all bytes.Buffer
	_, err = io.Copy(&all, nc)
	if ne, ok := errors.AsType[net.Error](err); ok && ne.Timeout() {
		c.err = err
	}
	c.got, c.took = all.String(), time.Since(began)
	_ = nc.Close()
	wg.Wait()
}

// about returns the lines in the log about the end of the client's connection.
func (b *broker) about(c *badClient) []string {
	who := regexp.QuoteMeta(c.from + " [" + c.from + ":")
	if strings.Contains(c.send, upgrade) && strings.Contains(c.send, mqttConnect) &&
		c.line == "frame" {
		// the broker has accepted its CONNECT, so the log has its client id
		line := b.await(`^New client connected from ` + regexp.QuoteMeta(c.from) + `:\d+ as (\S+) `)
		who = strings.Fields(line)[6] + ` \[`
	}
	b.await("^Client " + who)
	re := regexp.MustCompile("^Client " + who)
	return slices.DeleteFunc(b.since(0), func(line string) bool { return !re.MatchString(line) })
}

// The broker closes the connection of a client that speaks the wrong protocol for a listener, or
// sends invalid data. It does so in time, and with one line in the log. Other clients do not notice
// it.
func TestBadInputIsRefusedByEveryListener(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	keys := testenv.WriteFile(t, filepath.Join(p.dir, "keys"), "device:"+pskKey+"\n")
	plain, overTLS, overPSK, web, secureWeb, proxied := testenv.FreePort(t), testenv.FreePort(t),
		testenv.FreePort(t), testenv.FreePort(t), testenv.FreePort(t), testenv.FreePort(t)
	b := startBroker(t, slices.Concat([]string{
		"connect_timeout 1", "max_packet_size 1000", listen(plain), "allow_anonymous true",
	},
		p.listen(overTLS), p.listen(secureWeb, "protocol websockets"),
		[]string{
			listen(overPSK), "psk_hint x", "psk_file " + keys, listen(web), "protocol websockets",
			listen(proxied), "enable_proxy_protocol 2",
		})...)
	stop := bystander(t, plain)
	hello := clientHello(t)
	garbage := strings.Repeat("\xfe\x01\x80", 3000)
	withTLS := func(c net.Conn) net.Conn {
		return tls.Client(c, &tls.Config{InsecureSkipVerify: true})
	}
	const hugeFrame = "\x82\xff\x3f\xff\xff\xff\xff\xff\xff\xff\x00\x00\x00\x00"
	const slow, mute = "the handshake did not finish within 1s", "no CONNECT was accepted within 1s"
	clients := []*badClient{
		{
			name: "MQTT to TLS", port: overTLS, send: mqttConnect,
			line: "the client speaks MQTT without TLS on a port for TLS",
		},
		{
			name: "HTTP to TLS", port: overTLS, send: upgrade,
			line: "the client speaks HTTP without TLS on a port for TLS",
		},
		{
			name: "garbage to TLS", port: overTLS, send: garbage,
			line: "the client speaks something else without TLS on a port for TLS",
		},
		{
			name: "a record that is too large", port: overTLS,
			send: "\x16\x03\x01\xff\xff" + garbage, line: "TLS",
		},
		{name: "nothing to TLS", port: overTLS, send: "", line: slow},
		{name: "half of a handshake", port: overTLS, send: hello[:len(hello)/2], line: slow},
		{name: "nothing after a handshake", port: overTLS, wrap: withTLS, send: "", line: mute},
		{
			name: "a huge CONNECT over TLS", port: overTLS, wrap: withTLS,
			send: "\x10\xff\xff\xff\x7f" + garbage, line: "oversize packet",
		},
		{
			name: "WebSocket over TLS to MQTT over TLS", port: overTLS, wrap: withTLS,
			send: upgrade, line: "HTTP, which this listener does not speak",
		},
		{
			name: "TLS to plain MQTT", port: plain, send: hello,
			line: "TLS, which this listener does not speak",
		},
		{
			name: "HTTP to plain MQTT", port: plain, send: upgrade,
			line: "HTTP, which this listener does not speak",
		},
		{
			name: "PROXY to plain MQTT", port: plain, send: "PROXY UNKNOWN\r\n",
			line: "a PROXY header, and enable_proxy_protocol is off",
		},
		{name: "nothing to plain MQTT", port: plain, send: "", line: mute},
		{name: "MQTT to keys", port: overPSK, send: mqttConnect, line: "TLS"},
		{
			name: "certificates to keys", port: overPSK, send: hello,
			line: "TLS 1.2|cipher suite|PSK",
		},
		{name: "garbage to keys", port: overPSK, send: garbage, line: "TLS"},
		{name: "half of a handshake to keys", port: overPSK, send: hello[:40], line: slow},
		{
			name: "MQTT to WebSocket", port: web, send: mqttConnect,
			line: "MQTT without WebSocket came to a WebSocket listener", said: "HTTP/1.1 400",
		},
		{
			name: "TLS to WebSocket", port: web, send: hello,
			line: "TLS came to a WebSocket listener without TLS", said: "HTTP/1.1 400",
		},
		{
			name: "garbage to WebSocket", port: web, send: garbage + "\r\n\r\n",
			line: "no valid HTTP request", said: "HTTP/1.1 400",
		},
		{name: "an upgrade without its key", port: web, send: strings.Replace(upgrade, "-Key",
			"-Kex", 1), line: "Sec-WebSocket-Key must be", said: "HTTP/1.1 400"},
		{name: "an upgrade to something else", port: web, send: strings.Replace(upgrade, ": mqtt",
			": chat", 1), line: "must offer mqtt", said: "HTTP/1.1 400"},
		{name: "headers without end", port: web, send: upgrade[:40] +
			strings.Repeat("x", 100_000), line: "headers are too long", said: "HTTP/1.1 4"},
		{
			name: "half of a request", port: web, send: upgrade[:60],
			line: "no complete HTTP request within 1s", said: "HTTP/1.1 400",
		},
		{
			name: "nothing after the upgrade", port: web, send: upgrade, line: mute,
			said: "HTTP/1.1 101",
		},
		{
			name: "a huge frame", port: web, send: upgrade + frame(2, mqttConnect) + hugeFrame,
			line: "frame", said: "\x88",
		},
		{
			name: "a text frame", port: web, send: upgrade + frame(1, mqttConnect), line: "text",
			said: "\x88\x02\x03\xeb",
		},
		{
			name: "HTTP to WebSocket over TLS", port: secureWeb, send: upgrade,
			line: "the client speaks HTTP without TLS on a port for TLS",
		},
		{
			name: "half of a handshake to WebSocket over TLS", port: secureWeb, send: hello[:20],
			line: "did not finish within 1s|no complete HTTP request within 1s",
		},
		{
			name: "a huge frame over TLS", port: secureWeb, wrap: withTLS,
			send: upgrade + frame(2, mqttConnect) + hugeFrame, line: "frame", said: "\x88",
		},
		{
			name: "no PROXY header", port: proxied, send: mqttConnect,
			line: "the client begins with MQTT",
		},
		{name: "half a PROXY header", port: proxied, send: "\r\n\r\n\x00\r\nQU", line: slow},
		{
			name: "garbage for a PROXY header", port: proxied, send: garbage,
			line: "the client begins with something else",
		},
	}
	var wg sync.WaitGroup
	for i, c := range clients {
		c.from = fmt.Sprintf("127.0.2.%d", i+1)
		wg.Go(c.play)
	}
	wg.Wait()
	for _, c := range clients {
		if c.err != nil || c.took > 10*time.Second {
			t.Errorf("%s: not closed after %v: %v", c.name, c.took, c.err)
			continue
		}
		if !strings.Contains(c.got, c.said) {
			t.Errorf("%s: the client is told %q; want %q", c.name, c.got, c.said)
		}
		about := b.about(c)
		if len(about) != 1 || !regexp.MustCompile(c.line).MatchString(about[0]) {
			t.Errorf("%s: the log says %q; want one line with %q", c.name, about, c.line)
		}
	}
	if longest := stop(); longest > 5*time.Second { // the machine may be busy
		t.Errorf("a message of the bystander has taken %v", longest)
	}
}

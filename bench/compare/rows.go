package main

import (
	"crypto/x509"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
	"github.com/uniomq/unio/internal/transport/pki"
)

// flood is a publisher that sends as fast as it can.
const flood = "fan-out --subscribers 1 --for 1h --warmup 0"

func latencyScenarios() (all []scenario) {
	p99 := latency("p99 latency", "publish")
	p50 := metric{name: "p50 latency", unit: "us", of: func(r *bench.Report) float64 {
		if l := phaseOf(r, "publish").Latency; l != nil {
			return l.P50
		}
		return 0
	}}
	for _, qos := range []string{"0", "1"} {
		all = append(all, scenario{
			name: "100 pairs, 100 messages/s each, QoS " + qos, timed: true,
			args: args("one-to-one --rate 10000 -q " + qos), metrics: []metric{p50, p99},
		})
	}
	alone := scenario{
		name: "10 pairs, 50 messages/s each, QoS 1", timed: true,
		args: args("one-to-one --pairs 10 -q 1 --rate 500"), metrics: []metric{p99},
	}
	bystander := alone
	bystander.name, bystander.beside = alone.name+", beside a flooding publisher", flood
	return append(all, alone, bystander)
}

func layerScenarios(idle int) []scenario {
	connect := func(name, scheme, more string) scenario {
		return scenario{
			name: "connect and disconnect, " + name, args: args("connect " + more), timed: true,
			setup: setup{scheme: scheme}, metrics: []metric{cpu("per connection", "connect")},
		}
	}
	hold := func(name, scheme string) scenario {
		return scenario{
			name: grouped(idle) + " idle connections, " + name, setup: setup{scheme: scheme},
			args:    args("idle --for 12s --connections " + strconv.Itoa(idle)),
			metrics: []metric{memory("per connection, after 12 seconds", "hold")},
		}
	}
	return []scenario{
		connect("WebSocket", "ws", ""), connect("TLS", "mqtts", ""),
		connect("resumed TLS", "mqtts", "--resume"), hold("WebSocket", "ws"), hold("TLS", "mqtts"),
	}
}

func sizeScenarios() (all []scenario) {
	for _, s := range []struct {
		name         string
		size, window int
	}{
		{"4 KiB", 4 << 10, 20},
		{"64 KiB", 64 << 10, 4},
		{"256 KiB", 256 << 10, 4},
		{"1 MB", 1e6, 4},
	} {
		all = append(all, scenario{
			name: fmt.Sprintf("10 pairs QoS 1, %s, windows of %d", s.name, s.window), timed: true,
			args: args(
				fmt.Sprintf("one-to-one -q 1 --pairs 10 --size %d --window %d", s.size, s.window)),
			metrics: []metric{cpu("per message", "publish")},
		})
	}
	return all
}

// pemFile has a broker's certificate and key, in its folder.
const pemFile = "broker.pem"

// layered returns Unio or Mosquitto with WebSocket or TLS on its listener.
func layered(p *peer, scheme string) *peer {
	c := *p
	c.command = func(_ *lab, p *peer, dir string, port int) ([]string, []string, error) {
		pem, err := certificate(dir)
		if err != nil {
			return nil, nil, err
		}
		more := []string{"certfile " + pem, "keyfile " + pem}
		if scheme == "ws" {
			// Mosquitto does not start with only a WebSocket listener
			more = []string{
				"protocol websockets", "socket_domain ipv4",
				"listener 0 " + dir + "/socket",
			}
		}
		file, err := conf(dir, port, more...)
		return []string{p.binary, "-c", file}, nil, err
	}
	return &c
}

// certificate writes pemFile with a P-256 key, and returns its path.
func certificate(dir string) (string, error) {
	pair, err := pki.Issue(&x509.Certificate{
		IPAddresses: []net.IP{{127, 0, 0, 1}}, NotAfter: time.Now().AddDate(1, 0, 0),
	}, nil, nil)
	if err != nil {
		return "", err
	}
	key, err := pair.KeyPEM()
	if err != nil {
		return "", err
	}
	return configFile(dir, pemFile, string(pair.CertPEM())+string(key))
}

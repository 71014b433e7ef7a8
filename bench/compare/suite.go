package main

import (
	"fmt"

	"github.com/uniomq/unio/internal/cli/bench"
)

const suiteText = "\n## Open MQTT Benchmark Suite\n\nThese are the cases of the [Open MQTT " +
	"Benchmark Suite](https://github.com/emqx/mqttbs) that fit 20,000 file\ndescriptors, with " +
	"its clients, rates, payloads, QoS, Keep Alive and protocol versions. Three do not " +
	"fit:\nsinglenode-conn-tcp-1M-5K, singlenode-p2p-50K-50K-50K-50K and " +
	"singlenode-sharedsub-50K-500-50K-50K.\n\nThe suite runs each case for 30 minutes. Here " +
	"messages flow for two seconds, or one in the case of 250K, and\nthe 10,000 connections are " +
	"held for 16 seconds after the 100 seconds in which they connect. That case runs\nonce, for " +
	"all brokers at the same time, and each of its clients has a subscription. The load comes " +
	"from `unio\nbench` on the same machine, with other topic names. Where one core cannot send " +
	"or receive 250,000 messages a\nsecond, the latency is that of the backlog.\n\n"

// suiteScenarios returns the cases of the Open MQTT Benchmark Suite that fit 20,000 descriptors.
func suiteScenarios(quick bool) []scenario {
	connections, hold := 10_000, "16s"
	if quick {
		connections, hold = 100, "1s"
	}
	traffic := func(name, load string) scenario {
		return scenario{
			name: name, args: args(load + " -q 1 --size 16 -k 300"), repeat: longRounds,
			metrics: []metric{
				cpu("per message", "publish"),
				delay("average latency", func(l *bench.Latency) float64 { return l.Mean }),
				delay("p90 latency", func(l *bench.Latency) float64 { return l.P90 }),
			},
		}
	}
	const twoSeconds = " --warmup 200ms --for 2s"
	return []scenario{
		{
			name: "singlenode-conn-tcp-10K-100", repeat: onceTogether,
			args: args(
				fmt.Sprintf("idle --rate 100 -k 300 --connections %d --for %s", connections, hold)),
			metrics: []metric{cpu("per connection", "connect"), memory("per connection", "hold")},
		},
		// The first message is due at once, so three messages take two seconds.
		traffic("singlenode-fanout-1-1K-1-1K", "fan-out --rate 1 --warmup 200ms -n 3"),
		traffic("singlenode-p2p-1K-1K-1K-1K", "one-to-one --pairs 1000 --rate 1000"+twoSeconds),
		traffic("singlenode-sharedsub-1K-5-1K-1K",
			"shared -V 5 --subscribers 5 --own-topics --window 20 --rate 1000"+twoSeconds),
		traffic("singlenode-fanout-5-1000-5-250K",
			"fan-out --publishers 5 --own-topics --rate 250 --warmup 20ms --for 1s"),
	}
}

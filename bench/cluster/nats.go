package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// startNATS starts three NATS servers, in the version of bench/peers.
func (fl *fleet) startNATS() error {
	binary := filepath.Join(fl.dir, "nats")
	out, err := exec.Command("go", "build", "-C", "bench/peers", "-o", binary,
		"github.com/nats-io/nats-server/v2").CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	var ports [6]int // of the routes, then of MQTT
	for i := range ports {
		if ports[i], err = fl.ports.Free(); err != nil {
			return err
		}
	}
	for i := range 3 {
		conf, door := fl.folder(i)+".conf", fmt.Sprint("127.0.0.1:", ports[3+i])
		err := os.WriteFile(conf, fmt.Appendf(nil, `
			server_name: n%d
			listen: "127.0.0.1:-1"
			jetstream { store_dir: %q }
			mqtt { listen: %q, stream_replicas: 3 }
			cluster {
				name: bench, listen: "127.0.0.1:%d"
				routes: ["nats://127.0.0.1:%d", "nats://127.0.0.1:%d"]
			}
		`, i, fl.folder(i), door, ports[i], ports[(i+1)%3], ports[(i+2)%3]), 0o600)
		if err != nil {
			return err
		}
		p, err := testenv.Launch(exec.Command(binary, "-c", conf))
		if err != nil {
			return err
		}
		fl.all = append(fl.all, &machine{Process: p, door: door})
	}
	for _, m := range fl.all { // the first client creates the streams, once there is a leader
		if !await(func() bool {
			_, err = run("bench", "idle", "--connections", "1", "--broker", m.door)
			return err == nil
		}) {
			return err
		}
	}
	return nil
}

package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// wiring is a real network: each machine has a network namespace of its own, and that of this
// process is the router between them. nft drops the packets of a cut, so neither side is told. The
// clients are at the router.
type wiring struct {
	boxes [places]*box
}

// box is the namespace of a machine. It lasts as long as its process, which ends with its input.
type box struct {
	holder *exec.Cmd
	input  io.Closer
}

// wiringTools are the programs that a wiring needs.
var wiringTools = []string{"ip", "nft", "nsenter", "unshare"}

// canWire returns an error if this system cannot have a wiring.
func canWire() error {
	for _, name := range wiringTools {
		if _, err := exec.LookPath(name); err != nil {
			return err
		}
	}
	return nil
}

// newWiring makes the namespace of this process a router. It must be a new one: see isolate.
func newWiring() (*wiring, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(all, func(i net.Interface) bool {
		return i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0
	}) {
		return nil, errors.New("this network is in use, expected a namespace of its own")
	}
	return new(wiring), errors.Join(feed("link set lo up", "ip", "-batch", "-"),
		os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o600))
}

// feed runs a program with an input.
func feed(input string, command ...string) error {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin = strings.NewReader(input + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", command[0], err, out)
	}
	return nil
}

// hostOf returns the IP address of the machine at a place. It is of a range for benchmarks.
func hostOf(place int) string { return fmt.Sprintf("198.18.%d.2", place) }

// plug gives a place a new namespace, and returns what runs a command there. The sockets of an
// earlier one can say nothing any more.
func (w *wiring) plug(place int) (enter []string, err error) {
	if err := w.unplug(place); err != nil {
		return nil, err
	}
	holder := exec.Command("unshare", "--net", "cat")
	input, err := holder.StdinPipe()
	if err == nil {
		err = holder.Start()
	}
	if err != nil {
		return nil, err
	}
	w.boxes[place] = &box{holder, input}
	pid := holder.Process.Pid
	if err := testenv.Poll(patience, func() error { return hasOwnNetwork(pid) }); err != nil {
		return nil, err
	}
	enter = []string{"nsenter", "--target", fmt.Sprint(pid), "--net"}
	return enter, errors.Join(
		feed(fmt.Sprintf("link add place%d type veth peer name wire netns %d\n"+
			"address add 198.18.%[1]d.1/24 dev place%[1]d\nlink set place%[1]d up", place, pid),
			"ip", "-batch", "-"),
		feed(fmt.Sprintf("link set lo up\naddress add %s/24 dev wire\nlink set wire up\n"+
			"route add default via 198.18.%d.1", hostOf(place), place),
			append(enter, "ip", "-batch", "-")...))
}

// hasOwnNetwork returns an error while a process is in the namespace of this one.
func hasOwnNetwork(pid int) error {
	here, err := os.Readlink("/proc/self/ns/net")
	there, its := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", pid))
	if err = errors.Join(err, its); err == nil && here == there {
		return errors.New("unshare makes no namespace")
	}
	return err
}

func (w *wiring) unplug(place int) error {
	b := w.boxes[place]
	if b == nil {
		return nil
	}
	w.boxes[place] = nil
	err := feed(fmt.Sprint("link delete place", place), "ip", "-batch", "-")
	return errors.Join(err, b.input.Close(), b.holder.Wait())
}

// drop replaces the rules of the router. cut says which ways between machines are cut. Nothing that
// a dark machine sends arrives, also not at a client.
func (w *wiring) drop(cut func(from, to int) bool, dark *[places]bool) error {
	var rules strings.Builder
	for from := range places {
		if dark[from] {
			fmt.Fprintf(&rules, "ip saddr %s drop\n", hostOf(from))
		}
		for to := range places {
			if cut(from, to) {
				fmt.Fprintf(&rules, "ip saddr %s ip daddr %s drop\n", hostOf(from), hostOf(to))
			}
		}
	}
	return feed("table ip trouble\ndelete table ip trouble\ntable ip trouble {\nchain cuts {\n"+
		"type filter hook prerouting priority 0\n"+rules.String()+"}\n}", "nft", "--file", "-")
}

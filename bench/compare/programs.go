package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// programs holds the load programs of a trial. They end with the trial.
type programs struct {
	context.Context
	end  context.CancelFunc
	l    *lab
	port string
	all  []*program
}

// program is one load program.
type program struct {
	name  string
	said  *os.File // its standard error
	ended chan struct{}
	err   error // set when ended is closed
}

func newPrograms(ctx context.Context, l *lab, port string) *programs {
	c := &programs{l: l, port: port}
	c.Context, c.end = context.WithTimeout(ctx, runTimeout)
	return c
}

// stopAll ends the programs that still run, and waits for all of them.
func (c *programs) stopAll() {
	c.end()
	for _, m := range c.all {
		<-m.ended
		_ = m.said.Close()
	}
}

// start starts a program on the core for the load. Its child processes end together with it.
func (c *programs) start(
	stdin []byte, env []string, name string, args ...string,
) (*program, error) {
	cmd := exec.CommandContext(c, "taskset",
		append([]string{"-c", strconv.Itoa(c.l.loadCore), name}, args...)...)
	ownGroup(cmd)
	cmd.Env = append(os.Environ(), env...)
	if stdin != nil {
		cmd.Stdin = bytes.NewReader(stdin)
	}
	// not a pipe, because a daemon that outlives the program would keep it open
	said, err := os.CreateTemp(c.l.work, name)
	if err != nil {
		return nil, err
	}
	cmd.Stderr = said
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, said.Close())
	}
	m := &program{name: name, said: said, ended: make(chan struct{})}
	go func() {
		m.err = cmd.Wait()
		close(m.ended)
	}()
	c.all = append(c.all, m)
	return m, nil
}

// client starts mosquitto_pub or mosquitto_sub.
func (c *programs) client(stdin []byte, name string, args ...string) (*program, error) {
	return c.start(stdin, nil, name, append([]string{"-h", "127.0.0.1", "-p", c.port}, args...)...)
}

// wait waits until programs have ended by themselves, and returns an error if one of them failed.
func (c *programs) wait(all ...*program) error {
	for _, m := range all {
		if <-m.ended; m.err != nil {
			text, _ := os.ReadFile(m.said.Name())
			return fmt.Errorf("%s: %w: %s", m.name, errors.Join(m.err, c.Err()),
				bytes.TrimSpace(text))
		}
	}
	return nil
}

// clients starts a client n times. args returns the arguments of client i.
func (c *programs) clients(
	n int, stdin []byte, name string, args func(i int) []string,
) ([]*program, error) {
	var all []*program
	for i := range n {
		m, err := c.client(stdin, name, args(i)...)
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

// subscribed waits for one second, so that mosquitto_sub can subscribe. mosquitto_sub does not
// report when it has subscribed. If a message were published before that, it would be missing, and
// the trial would end with a timeout.
func (c *programs) subscribed() {
	select {
	case <-time.After(time.Second):
	case <-c.Done():
	}
}

func text(lines int) []byte {
	return bytes.Repeat([]byte(strings.Repeat("x", 63)+"\n"), lines)
}

// workload is the load of a trial, see trial.run.
type workload func(c *programs, begin func() error) (served int, err error)

// separate returns a load in which each publisher has its own subscribers, and sends lines to them
// as fast as it can.
func separate(publishers, subscribers, lines, qos int) workload {
	return traffic(publishers, publishers*subscribers, publishers*subscribers*lines, lines, qos,
		func(i int) string { return fmt.Sprint("second/", i/subscribers) })
}

// shared returns a load in which all publishers send lines to a shared group with one subscriber.
func shared(publishers, lines, qos int) workload {
	return traffic(publishers, 1, publishers*lines, lines, qos, func(int) string {
		return "$share/group/second/+"
	})
}

func traffic(publishers, subscribers, served, lines, qos int, filter func(i int) string) workload {
	return func(c *programs, begin func() error) (int, error) {
		receivers, err := c.clients(subscribers, nil, "mosquitto_sub", func(i int) []string {
			return []string{
				"-q", strconv.Itoa(qos), "-t", filter(i), "-C", strconv.Itoa(served / subscribers),
			}
		})
		if err != nil {
			return 0, err
		}
		c.subscribed()
		if err := begin(); err != nil {
			return 0, err
		}
		senders, err := c.clients(publishers, text(lines), "mosquitto_pub", func(i int) []string {
			return []string{"-q", strconv.Itoa(qos), "-t", fmt.Sprint("second/", i), "-l"}
		})
		if err != nil {
			return 0, err
		}
		return served, c.wait(append(senders, receivers...)...)
	}
}

// readers returns a load in which each of n subscribers waits for a number of messages.
func readers(n, messages int, args ...string) workload {
	return func(c *programs, begin func() error) (int, error) {
		if err := begin(); err != nil {
			return 0, err
		}
		all, err := c.clients(n, nil, "mosquitto_sub", func(i int) []string {
			return append([]string{"-i", fmt.Sprint("second-", i), "-C", strconv.Itoa(messages)},
				args...)
		})
		if err != nil {
			return 0, err
		}
		return n * messages, c.wait(all...)
	}
}

// filters returns a load in which ten clients subscribe to n filters together and then disconnect,
// but keep their sessions. Half of the filters have no wildcard, a quarter has + and a quarter has
// #.
func filters(n int) workload {
	const sessions = 10
	return func(c *programs, begin func() error) (int, error) {
		if err := begin(); err != nil {
			return 0, err
		}
		all, err := c.clients(sessions, nil, "mosquitto_sub", func(s int) []string {
			args := []string{"-E", "-c", "-i", fmt.Sprint("filters-", s)}
			for i := range n / sessions {
				args = append(args, "-t", fmt.Sprintf("house/%d/room/%d/%s",
					s, i, []string{"lamp", "+", "door", "#"}[i%4]))
			}
			return args
		})
		if err != nil {
			return 0, err
		}
		return n / sessions * sessions, c.wait(all...)
	}
}

// prepared returns a load that prepares the broker with the load first, which is not measured. Then
// it runs and measures the load then.
func prepared(first, then workload) workload {
	return func(c *programs, begin func() error) (int, error) {
		if _, err := first(c, func() error { return nil }); err != nil {
			return 0, err
		}
		return then(c, begin)
	}
}

// offline returns a load in which the broker queues messages for offline clients. If drain is true,
// the clients then connect and receive the messages, and only that is measured.
func offline(sessions, lines int, drain bool) workload {
	stored := []string{"-c", "-q", "1"}
	return func(c *programs, begin func() error) (int, error) {
		all, err := c.clients(sessions, nil, "mosquitto_sub", func(i int) []string {
			return append([]string{
				"-E", "-i", fmt.Sprint("second-", i), "-t", fmt.Sprint("second/", i),
			}, stored...)
		})
		if err == nil {
			err = c.wait(all...)
		}
		if err == nil && !drain {
			err = begin()
		}
		if err != nil {
			return 0, err
		}
		all, err = c.clients(sessions, text(lines), "mosquitto_pub", func(i int) []string {
			return []string{"-q", "1", "-t", fmt.Sprint("second/", i), "-l"}
		})
		if err == nil {
			err = c.wait(all...)
		}
		if err != nil || !drain {
			return sessions * lines, err
		}
		return readers(sessions, lines, append(stored, "-t", "second/none")...)(c, begin)
	}
}

// tsungFile is a configuration of tsung. A number of clients per second connect, send some
// requests, and disconnect.
const tsungFile = `<?xml version="1.0"?>
<!DOCTYPE tsung SYSTEM "/usr/share/tsung/tsung-1.0.dtd">
<tsung loglevel="warning" version="1.0">
  <clients><client host="localhost" use_controller_vm="true" maxusers="20000"/></clients>
  <servers><server host="127.0.0.1" port="%s" type="tcp"/></servers>
  <load><arrivalphase phase="1" duration="5" unit="minute">
    <users maxnumber="%d" arrivalrate="%d" unit="second"/>
  </arrivalphase></load>
  <sessions>
    <session name="second" probability="100" type="ts_mqtt">
      <request><mqtt type="connect" clean_start="true" keepalive="60"/></request>
      %s
      <request><mqtt type="disconnect"/></request>
    </session>
  </sessions>
</tsung>
`

// tsung starts tsung with a number of clients. It returns the folder of tsung's log.
func (c *programs) tsung(users, rate int, requests string) (m *program, log string, err error) {
	dir, err := os.MkdirTemp(c.l.work, "tsung")
	if err != nil {
		return nil, "", err
	}
	file, err := configFile(dir, "tsung.xml", fmt.Sprintf(tsungFile, c.port, users, rate, requests))
	if err != nil {
		return nil, "", err
	}
	log = filepath.Join(dir, "log")
	m, err = c.start(nil, []string{"HOME=" + dir}, "tsung", "-f", file, "-l", log, "-n", "start")
	return m, log, err
}

// usersDone is tsung's counter of clients that have disconnected.
const usersDone = "finish_users_count"

// tsungLoad returns a load by the clients of tsung. One of tsung's counters says how much the
// broker has served.
func tsungLoad(users, rate int, requests, counter string) workload {
	return func(c *programs, begin func() error) (int, error) {
		if err := begin(); err != nil {
			return 0, err
		}
		tsung, log, err := c.tsung(users, rate, requests)
		if err != nil {
			return 0, err
		}
		if err := c.wait(tsung); err != nil {
			return 0, err
		}
		return tsungCount(log, counter)
	}
}

// tsungToSubscriber is like tsungLoad, but has a subscriber that receives all messages.
func tsungToSubscriber(users int, requests string) workload {
	return func(c *programs, begin func() error) (int, error) {
		if _, err := c.client(nil, "mosquitto_sub", "-t", "second/#"); err != nil {
			return 0, err
		}
		c.subscribed()
		return tsungLoad(users, users, requests, "mqtt_published")(c, begin)
	}
}

// tsungCount returns the last total of a counter in tsung's log.
func tsungCount(folder, counter string) (int, error) {
	logs, err := filepath.Glob(filepath.Join(folder, "*", "tsung.log"))
	if err != nil {
		return 0, err
	}
	if len(logs) == 0 {
		return 0, errors.New("tsung has left no log")
	}
	text, err := os.ReadFile(logs[0])
	if err != nil {
		return 0, err
	}
	all := regexp.MustCompile(`(?m)^stats: `+counter+` \d+ (\d+)$`).FindAllSubmatch(text, -1)
	if len(all) == 0 {
		return 0, fmt.Errorf("tsung's log has no %s:\n%s", counter, text)
	}
	return strconv.Atoi(string(all[len(all)-1][1]))
}

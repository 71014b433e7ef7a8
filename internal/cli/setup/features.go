package setup

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/cert"
)

// features are the answers about the history, and about what the console cannot switch on.
type features struct {
	tenants, things, history bool
	flowHosts, tenantHosts   []string
}

func (f *features) addFlags(fs *pflag.FlagSet) {
	fs.StringSliceVar(&f.flowHosts, "flow-allow-hosts", nil,
		"a private `HOST` or network that flows and bridges may reach")
	fs.BoolVar(&f.tenants, "tenants", false, "let the users of tenants log in as USER@TENANT")
	fs.StringSliceVar(&f.tenantHosts, "tenant-allow-hosts", nil,
		"a private `HOST` or network that the flows of tenants may reach")
	fs.BoolVar(&f.things, "things", false, "enable AWS IoT's registry, shadows and jobs")
	fs.BoolVar(&f.history, "history", false, "keep the last 10,000 messages of each topic")
}

// check returns what is wrong with the flags, if the first MQTT user has this name.
func (f *features) check(user string) error {
	switch {
	case f.tenants && strings.Contains(user, "@"):
		return errors.New("expected a user name without @, which names a tenant with --tenants")
	case !f.tenants && len(f.tenantHosts) > 0:
		return errors.New("--tenant-allow-hosts needs --tenants")
	}
	return errors.Join(checkHosts(f.flowHosts), checkHosts(f.tenantHosts))
}

func checkHosts(hosts []string) error {
	for _, host := range hosts {
		address, notAddress := netip.ParseAddr(host)
		_, notNetwork := netip.ParsePrefix(host)
		isName := cert.IsHostName(host) && !strings.Contains(host, "*")
		if (notAddress != nil || address.Zone() != "") && notNetwork != nil && !isName {
			return fmt.Errorf("expected a host name, an address or a network such as "+
				"192.168.1.0/24, without a port, not %q", host)
		}
	}
	return nil
}

// interview asks about the features that no flag has set.
func (f *features) interview(
	in io.Reader, prompts io.Writer, flags *pflag.FlagSet, user string,
) (err error) {
	yesNo := func(flag, question string, answer *bool) {
		if err == nil && !flags.Changed(flag) {
			*answer, err = ask.YesNo(in, prompts, question, false)
		}
	}
	hosts := func(flag, question string, answer *[]string) {
		if err == nil && !flags.Changed(flag) {
			*answer, err = askHosts(in, prompts, question)
		}
	}
	if !strings.Contains(user, "@") {
		yesNo("tenants", "Will separate customers or teams (tenants) share this broker?",
			&f.tenants)
	}
	yesNo("things", "Enable AWS IoT's device registry, shadows and jobs (things)?", &f.things)
	hosts("flow-allow-hosts", "Which private hosts may flows and bridges connect to?", &f.flowHosts)
	if f.tenants {
		hosts("tenant-allow-hosts", "Which private hosts may the flows of tenants connect to?",
			&f.tenantHosts)
	}
	yesNo("history", "Keep a history of the last 10,000 messages of each topic, in at most 256 MB?",
		&f.history)
	return err
}

// askHosts repeats a question until the answer is a valid list of hosts, which may be empty.
func askHosts(in io.Reader, prompts io.Writer, question string) ([]string, error) {
	for {
		answer, err := ask.Line(in, prompts,
			question+"\nNames, addresses or networks, such as localhost or 10.0.0.0/8 [none]: ")
		if err != nil || strings.EqualFold(answer, "none") {
			return nil, err
		}
		hosts := strings.Fields(strings.ReplaceAll(answer, ",", " "))
		wrong := checkHosts(hosts)
		if wrong == nil {
			return hosts, nil
		}
		fmt.Fprintln(prompts, wrong)
	}
}

// firstAnswerTimeout is how long the first question about features waits for its answer.
const firstAnswerTimeout = 30 * time.Second

// optionalInput reads answers that may never come, because a script that drives the terminal may
// know only the questions up to the password. The input ends for good at the first end of file, or
// if the first answer does not come in time. All remaining questions then take their defaults.
type optionalInput struct {
	terminal io.Reader
	prompts  io.Writer
	timeout  <-chan time.Time // It is nil after the first answer.
	ended    bool
}

// Read implements io.Reader.
func (in *optionalInput) Read(p []byte) (int, error) {
	type result struct {
		text []byte
		err  error
	}
	if in.ended {
		fmt.Fprintln(in.prompts)
		return 0, io.EOF
	}
	results := make(chan result, 1)
	go func() { // After a timeout, it ends with the process.
		text := make([]byte, len(p))
		n, err := in.terminal.Read(text)
		results <- result{text[:n], err}
	}()
	select {
	case r := <-results:
		in.timeout, in.ended = nil, r.err != nil
		return copy(p, r.text), r.err
	case <-in.timeout:
		in.ended = true
		fmt.Fprintln(in.prompts, "\nThere was no answer, so the defaults apply.")
		return 0, io.EOF
	}
}

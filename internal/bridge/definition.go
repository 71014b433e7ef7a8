package bridge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/reach"
	"github.com/uniomq/unio/internal/transport/certs"
)

// Definition is a bridge that an operator makes.
type Definition struct {
	Options  map[string]string `json:"options" maxProperties:"100" doc:"as in unio.conf, but ca_pem, cert_pem and key_pem have the text of the files"`
	Topics   []string          `json:"topics" maxItems:"1000" nullable:"false" doc:"the values of its topic lines"`
	Withheld []string          `json:"withheld,omitempty" maxItems:"10" doc:"its secrets. A change of the topics alone keeps those that it names"`
}

// Mistake says why a Definition is refused. Each part of its text begins with an option.
type Mistake struct{ error }

func wrong(option, format string, args ...any) error {
	return Mistake{fmt.Errorf("%s: %s", option, fmt.Sprintf(format, args...))}
}

// pemOptions are the keys with the text of a file, and the options that name such files.
var pemOptions = map[string]string{
	"ca_pem": "bridge_cafile", "cert_pem": "bridge_certfile", "key_pem": "bridge_keyfile",
}

// fileOf returns the name of the file for a key of pemOptions.
func fileOf(bridge, key string) string { return bridge + "-" + strings.Replace(key, "_", ".", 1) }

// standIns are the secret options, with a valid value for the time without their key.
var standIns = map[string]string{
	"remote_password": "-", "local_password": "-", "key_pem": "-", "bridge_psk": "00",
	"bridge_websockets_path": "/", "bridge_proxy_password": "-",
}

// isSecret reports whether a value is sealed, and never shown. A query may have a token.
func isSecret(option, value string) bool {
	return standIns[option] != "" &&
		(option != "bridge_websockets_path" || strings.Contains(value, "?"))
}

// sessionOf returns the local client id. It goes by the name, so that each change keeps the queue.
func sessionOf(name string) string { return "local.console." + name }

// tidy returns a copy without blanks around values, and without empty ones.
func (d Definition) tidy(name, host string) Definition {
	out := Definition{Options: map[string]string{"remote_clientid": host + "." + name}}
	for option, value := range d.Options {
		if value = strings.Trim(value, blanks); value != "" {
			out.Options[option] = value
		}
	}
	for _, line := range d.Topics {
		if line = strings.Trim(line, blanks); line != "" {
			out.Topics = append(out.Topics, line)
		}
	}
	return out
}

// confine refuses what would reach beyond the bridge: files, other sessions and other lines.
func (d Definition) confine() error {
	for _, option := range slices.Sorted(maps.Keys(d.Options)) {
		switch o := config.Find(option); {
		case pemOptions[option] != "":
		case o == nil || o.Scope != config.PerBridge || o.Repeated:
			return wrong("options", "expected an option of a bridge, not %.50q", option)
		case o.Name != option:
			return wrong(option, "expected the name %s", o.Name)
		case strings.HasSuffix(option, "password_file"):
			return wrong(option, "expected no file: give the password in %s",
				strings.TrimSuffix(option, "_file"))
		case strings.HasSuffix(option, "file"), option == "bridge_capath":
			return wrong(option, "expected no file: give its text in ca_pem, cert_pem or key_pem")
		case option == "local_clientid", option == "local_cleansession",
			option == "bridge_reload_type":
			return wrong(option, "only bridges of the configuration file have it")
		case strings.ContainsAny(d.Options[option], "\r\n"):
			return wrong(option, "expected one line")
		}
	}
	switch {
	case d.Options["address"] == "" || strings.ContainsAny(d.Options["address"], "/@"):
		return wrong("address", "expected HOST:PORT, without a scheme or a user")
	case len(d.Topics) == 0 || strings.ContainsAny(strings.Join(d.Topics, ""), "\r\n"):
		return wrong("topic", "expected lines such as: sensors/# out 1")
	case strings.HasPrefix(d.Options["notification_topic"], "$"):
		return wrong("notification_topic", "expected a topic that does not begin with $")
	}
	return nil
}

// text returns the bridge as lines of a configuration, and the files that they name.
func (d Definition) text(name string) (lines []string, files map[string]string) {
	lines, files = []string{"connection " + name}, make(map[string]string)
	for _, option := range slices.Sorted(maps.Keys(d.Options)) {
		value := d.Options[option]
		if file := fileOf(name, option); pemOptions[option] != "" {
			files[file], option, value = value+"\n", pemOptions[option], file
		}
		lines = append(lines, option+" "+value)
	}
	lines = append(lines, "local_clientid "+sessionOf(name), "local_cleansession false")
	for _, topic := range d.Topics {
		lines = append(lines, "topic "+topic)
	}
	return lines, files
}

// compile reads the bridge in the same way as one of a file. In a draft, a warning counts as a
// mistake, because nobody would see it. A stored bridge runs although a later release warns of it.
func (d Definition) compile(name string, hosts []string, isDraft bool) (*settings, error) {
	if err := d.confine(); err != nil {
		return nil, err
	}
	lines, files := d.text(name)
	cfg, err := config.Parse("", strings.NewReader(strings.Join(lines, "\n")))
	var warnings []config.Warning
	if err == nil {
		warnings, err = check(cfg)
		warnings = append(warnings, cfg.Warnings...)
	}
	// A weak suite is there only if the operator has named it.
	isWeak := func(w config.Warning) bool { return strings.HasSuffix(w.Msg, certs.IsWeak) }
	hasWeakSuites := slices.ContainsFunc(warnings, isWeak)
	warnings = slices.DeleteFunc(warnings, isWeak)
	if !isDraft {
		warnings = nil
	}
	mistakes, _ := errors.AsType[config.Errors](err) // both return no other
	for _, m := range mistakes {
		warnings = append(warnings, config.Warning{Line: m.Line, Option: m.Option, Msg: m.Msg})
	}
	if len(warnings) > 0 {
		return nil, describe(warnings, lines)
	}
	b := &settings{
		Bridge: cfg.Bridges[0], files: files, reach: reach.Policy{Confined: true, Hosts: hosts},
	}
	b.ReloadNow, b.hasWeakSuites = true, hasWeakSuites
	for _, l := range b.Topics {
		if broker.IsControl([]byte(l.Local + l.Pattern)) {
			return nil, wrong("topic", "expected no topic below $CONTROL")
		}
	}
	return b, nil
}

// inPEM replaces the options that name files by the keys of a Definition.
var inPEM = strings.NewReplacer(", bridge_capath", "", "bridge_cafile", "ca_pem",
	"bridge_certfile", "cert_pem", "bridge_keyfile", "key_pem")

func describe(mistakes []config.Warning, lines []string) error {
	var texts []string
	for _, m := range mistakes[:min(len(mistakes), 10)] {
		if m.Option == "topic" && m.Line > 0 {
			m.Msg = fmt.Sprintf("%.80q: %s", strings.TrimPrefix(lines[m.Line-1], "topic "), m.Msg)
		}
		texts = append(texts, inPEM.Replace(m.Option+": "+m.Msg))
	}
	return Mistake{errors.New(strings.Join(texts, "; "))}
}

// checkLevel returns a Mistake if some nodes of a cluster at a level would misread the bridge.
func (b *settings) checkLevel(level int) error {
	const until = "until all nodes of the cluster are upgraded"
	switch {
	case level >= clusterlevel.BridgeTLS:
		return nil
	case b.TLS.ByPort:
		return wrong("bridge_tls_use_os_certs", "expected true or false for port 8883 %s", until)
	case b.hasWeakSuites:
		return wrong("bridge_ciphers", "expected no weak suites %s", until)
	}
	return nil
}

// foresee tells early what a connection would refuse: a forbidden host, or a wrong certificate.
func (b *settings) foresee(ctx context.Context) error {
	if err := b.foreseeHosts(ctx); err != nil {
		return err
	}
	for _, key := range []string{"ca_pem", "cert_pem"} { // they are not sealed
		if strings.Contains(b.files[fileOf(b.Name, key)], "PRIVATE KEY") {
			return wrong(key, "expected certificates only: the private key belongs in key_pem")
		}
	}
	_, err := newDialer(ctx, b, b.Addresses[0])
	if e, ok := errors.AsType[*certs.OptionError](err); ok {
		return wrong(inPEM.Replace("bridge_"+e.Option), "%v", e.Err)
	}
	return err
}

// foreseeHosts returns a Mistake if the bridge may not reach its proxy, or one of its addresses.
func (b *settings) foreseeHosts(ctx context.Context) error {
	checkTarget := b.reach.Foresee
	if proxy, _ := proxyOf(&b.Bridge); proxy != nil { // compile has reported an error.
		if err := b.reach.Foresee(ctx, proxy.Host()); err != nil {
			return wrong(proxyOption, "%v", err)
		}
		checkTarget = func(ctx context.Context, host string) error {
			return checkProxied(ctx, b.reach, host)
		}
	}
	for _, a := range b.Addresses {
		if err := checkTarget(ctx, a.Host); err != nil {
			return wrong("address", "%v", err)
		}
	}
	return nil
}

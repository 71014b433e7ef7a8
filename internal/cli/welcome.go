package cli

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/shell"
	"github.com/uniomq/unio/internal/lib/terminal"
)

// logOfStart returns the log that a broker begins with. A person who starts a broker for the first
// time needs its link, and not Mosquitto's lines about sockets.
func (f *flags) logOfStart(cfg *config.Config) config.Log {
	log := cfg.Log
	if f.isBrief {
		log.Types &= config.LogError | config.LogWarning
	}
	return log
}

// logFully ends the log of logOfStart.
func (p *process) logFully() {
	destinations, err := p.log.Open(p.cfg.Log)
	if err == nil {
		err = p.log.Use(destinations)
	}
	if err != nil {
		p.log.Error("open the log: " + err.Error())
	}
}

// welcome says how clients connect. The lines are for people, so they go to terminals and to the
// journal of systemd, but not to a file or a pipe, which programs may read. Only the last line,
// with the console and the next step, goes to every destination: a container's log is a pipe.
func (p *process) welcome() {
	log := p.log.OnTerminals
	if os.Getenv("JOURNAL_STREAM") != "" && p.cfg.Log.File == "" {
		log = p.log.Logger
	}
	program := shell.Program()
	for _, line := range welcomeLines(p.cfg, program) {
		log.Info(line)
	}
	at := p.server.ConsoleURL()
	if at == "" {
		return
	}
	// The link is a secret, and others may read the log.
	isWatched := ask.IsTerminal(os.Stderr) && p.cfg.Log.Stderr && !p.flags.quiet && !isDaemon()
	// A new link ends the last one, which a script may just have got, so none is made in vain.
	if isWatched || p.offersRemoteSetup() {
		if link := p.server.SetupLink(); link != "" {
			p.show(p.invitation(link))
			return
		}
	}
	command := program + " console"
	if p.flags.configFile != "" {
		command += " -c " + terminal.Quote(p.flags.configFile)
	}
	p.log.Info("The web console is at " + at + ". Next, run '" + command + "' for a login link.")
}

func (p *process) offersRemoteSetup() bool {
	return p.flags.installer != nil && p.flags.installer.Remote
}

// invitation returns the text around a setup link.
func (p *process) invitation(link string) string {
	purpose := "create the first admin of the web console"
	canBeSetUp := p.canBeSetUp()
	if canBeSetUp {
		purpose = "set up this broker"
	}
	text := "\nTo " + purpose + ", open this link within an hour:\n\n  " + link + "\n\n"
	if p.offersRemoteSetup() {
		return text + "The browser warns, because the broker has made its own certificate. Its " +
			"SHA-256 fingerprint is\n" + p.flags.installer.Fingerprint() + "\n\n"
	}
	tunnel := shell.Tunnel(link)
	if tunnel == "" {
		return text
	}
	text += tunnel + "\n"
	if canBeSetUp {
		text += "Or press Ctrl-C, and get a link for your network: " + shell.Program() +
			" --remote-setup\n"
	}
	return text + "\n"
}

// show writes a text to the standard error as it is, after the lines that the log has so far.
func (p *process) show(text string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = p.log.Flush(ctx) // If the log is slow, the text only comes early.
	fmt.Fprint(os.Stderr, text)
}

// welcomeLines returns the addresses of the broker, and a command that connects to one of them.
// program is the name by which the user has called unio, quoted for the shell.
func welcomeLines(cfg *config.Config, program string) []string {
	var places []string
	try := ""
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		if cfg.LocalOnly && l.Address == "::1" {
			continue // the same port as 127.0.0.1
		}
		places = append(places, placeOf(l))
		if try == "" && l.Protocol == config.MQTT && l.ProxyProtocol == 0 &&
			l.TLS.PSKHint == "" { // unio sub has neither PROXY headers nor pre-shared keys
			try = program + " sub" + connectFlags(l) + ` -t "#" -v`
		}
	}
	lines := []string{"Clients can connect to " + strings.Join(places, ", ") + "."}
	if cfg.LocalOnly {
		lines = append(lines, "Only clients on this host can connect, because no configuration "+
			"file names a listener. '"+program+" init' writes one.")
	}
	if try != "" {
		lines = append(lines, "To see all messages, run this in another terminal: "+try)
	}
	return lines
}

// placeOf says where a listener is, and what is special about it.
func placeOf(l *config.Listener) string {
	place := l.Place()
	if l.Port != 0 && l.Address == "" {
		place = fmt.Sprintf("port %d of this host", l.Port)
	}
	var kinds []string
	switch l.Protocol {
	case config.MQTT, config.AdminAPI:
	case config.WebSockets:
		kinds = append(kinds, "WebSocket")
	case config.HTTPAPI:
		kinds = append(kinds, "HTTP API")
	case config.AWSAPI:
		kinds = append(kinds, "AWS API")
	}
	if l.TLS.On() {
		kinds = append(kinds, "TLS")
	}
	if kinds == nil {
		return place
	}
	return place + " (" + strings.Join(kinds, ", ") + ")"
}

// connectFlags returns the flags of unio sub for a listener. What only the user knows is in
// capitals.
func connectFlags(l *config.Listener) string {
	flags := ""
	switch {
	case l.Port == 0:
		flags = " --unix " + terminal.Quote(l.Path)
	case l.Address != "" && l.Address != "127.0.0.1":
		flags = " -h " + l.Address
	}
	if l.Port != 0 && l.Port != 1883 {
		flags += fmt.Sprintf(" -p %d", l.Port)
	}
	if l.TLS.On() {
		flags += " --cafile FILE"
	}
	if !l.AllowAnonymous {
		flags += " -u NAME -P PASSWORD"
	}
	return flags
}

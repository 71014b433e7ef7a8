package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/uniomq/unio/internal/cli/shell"
	"github.com/uniomq/unio/internal/cli/systemd"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/migrate/installation"
)

func (l *layout) configuration(a *answers) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	withTLS := func() {
		line("certfile %s\nkeyfile %s", l.cert("server.crt"), l.cert("server.key"))
	}
	listener := func(port uint16) {
		if a.lan {
			line("\nlistener %d", port)
		} else {
			line("\nlistener %d 127.0.0.1", port)
		}
		if a.tenants {
			line("tenant_from user:@")
		}
	}
	line("# Written by 'unio init'. The manual is unio.conf(5). After a change: unio reload\n")
	if !l.service {
		line("persistence true\npersistence_location %s", l.data)
	}
	line("password_file %s", l.passwords())
	if l.staysRoot() {
		line("\n# Root owns these files. To drop root, give them to a user, and name it here.")
		line("user root")
	}
	if a.things {
		line("\n# AWS IoT's device registry, shadows and jobs\nthings true")
	}
	if l.keepsFlowFile(a) {
		line("\n# Flows and streams, such as the history\nflow_file %s", l.flowFile())
	}
	if len(a.flowHosts) > 0 {
		line("\n# The private hosts that the console's flows and bridges may connect to")
		line("flow_allow_hosts %s", strings.Join(a.flowHosts, " "))
	}
	if len(a.tenantHosts) > 0 {
		line("\n# The private hosts that the flows of tenants may connect to")
		line("tenant_allow_hosts %s", strings.Join(a.tenantHosts, " "))
	}
	listener(a.port)
	if a.tls {
		listener(a.tlsPort)
		withTLS()
	}
	line("\n# The web console and the admin API")
	for _, name := range a.names {
		line("admin_host %s", name)
	}
	if a.lanConsole {
		line("admin_listener %d 0.0.0.0", a.consolePort)
		withTLS()
	} else {
		line("admin_listener %d", a.consolePort)
	}
	return b.String()
}

func (l *layout) staysRoot() bool { return !l.service && os.Geteuid() == 0 }

func (l *layout) startCommand() string {
	return shell.Program() + " -c " + terminal.Quote(l.conf)
}

// serviceCommand returns the command that makes the broker a service, or "" if there is none.
func (l *layout) serviceCommand() string {
	if !systemd.IsRunning() || installation.HasPackage() {
		return ""
	}
	return shell.ProgramAsRoot() + " service install -c " + terminal.Quote(l.conf)
}

func (l *layout) nextSteps(a *answers) string {
	program := shell.Program()
	start := l.startCommand()
	switch {
	case l.service && runtime.GOOS == "windows":
		start = strings.Join(installation.WindowsRestart(), "\n  ")
	case l.service:
		start, program = "sudo systemctl restart unio", "sudo unio"
	}
	if command := l.serviceCommand(); command != "" {
		start += "\nOr run it as a service, now and at each boot:\n  " + command
	}
	notes, to := "", fmt.Sprint("-p ", a.port)
	if a.tls {
		notes = "Devices that use TLS need " + l.cert("ca.crt") + ".\n"
		to = fmt.Sprintf("-p %d --cafile %s", a.tlsPort, terminal.Quote(l.cert("ca.crt")))
	}
	if a.lan && l.service && runtime.GOOS == "windows" {
		notes += "Other devices also need a rule of the firewall:\n  netsh advfirewall firewall " +
			`add rule name=Unio dir=in action=allow profile=private,domain program="` +
			filepath.Join(installation.System().Config, "unio.exe") + "\"\n"
	}
	if a.takesOver != "" {
		notes += "The first start takes over the data in " + a.takesOver + ".\n"
	}
	if a.tenants {
		notes += "Add tenants in the console. Their users log in as USER@TENANT.\n"
	}
	if l.staysRoot() {
		notes += "The broker will run as root: see the option user in the configuration.\n"
	}
	return fmt.Sprintf(`Wrote %s.
%s
Start the broker:
  %s
Log in to the web console:
  %s console
Publish a message:
  %[4]s pub %s -u %s -P PASSWORD -t greetings -m hello
`, l.conf, notes, start, program, to, terminal.Quote(a.user))
}

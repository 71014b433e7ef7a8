package systemd

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"unicode"
)

// marker is the first line of a unit that Install has written.
const marker = "# Written by 'unio service install'. Make your changes with: systemctl edit unio\n"

// unitText has no sandbox, unlike the unit of the package: the broker must find its files wherever
// it has found them on the terminal.
const unitText = marker + `[Unit]
Description=Unio MQTT broker
Wants=network-online.target
After=network-online.target
RequiresMountsFor=%s
# An address may appear long after the boot, so the service never gives up.
StartLimitIntervalSec=0

[Service]
Type=notify
User=%s
WorkingDirectory=%s
ExecStart=%s -c %s
ExecReload=/bin/kill -HUP $MAINPID
WatchdogSec=30
Restart=on-failure
RestartSec=2
# Status 3 and 13 mean a mistake in the configuration. Another start would fail as well.
RestartPreventExitStatus=3 13
LimitNOFILE=1048576
TimeoutStartSec=5min
RuntimeDirectory=unio
AmbientCapabilities=CAP_NET_BIND_SERVICE
NoNewPrivileges=yes

[Install]
WantedBy=multi-user.target
`

// A unit describes the service.
type unit struct {
	user       string // It is a name or a number.
	program    string
	configFile string // It is an absolute path.
	dataFolder string // It is one, too.
}

// text returns the file for systemd.
func (u *unit) text() (string, error) {
	if strings.ContainsFunc(u.configFile+u.dataFolder, unicode.IsControl) {
		return "", errors.New("expected a path without line breaks and other control characters")
	}
	// The slash keeps systemd from dropping a blank at the end, or joining the next line.
	folder := strings.TrimSuffix(filepath.Dir(u.configFile), "/") + "/"
	return fmt.Sprintf(unitText, quote(u.dataFolder), u.user, strings.ReplaceAll(folder, "%", "%%"),
		u.program, quoteArgument(u.configFile)), nil
}

// runs reports whether the text of a unit has the same configuration.
func (u *unit) runs(text string) bool {
	return strings.Contains(text, " -c "+quoteArgument(u.configFile)+"\n")
}

// quote returns a word of a list. See systemd.syntax(7).
func quote(word string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%").Replace(word) + `"`
}

// quoteArgument is quote for ExecStart, which also expands variables.
func quoteArgument(word string) string { return strings.ReplaceAll(quote(word), "$", "$$") }

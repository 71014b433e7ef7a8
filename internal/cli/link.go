package cli

import (
	"os"
	"path/filepath"
	"strings"
)

// Arguments turns the argv of a process into the arguments for [Main]. The binary can be started by
// the name of one of Mosquitto's programs, usually through a link. It then behaves like that
// program, because the name becomes the subcommand. Started as mosquitto it is the broker.
func Arguments(argv []string) []string {
	if len(argv) == 0 {
		return nil
	}
	name := programName(argv[0])
	switch name {
	case "mosquitto_pub", "mosquitto_sub", "mosquitto_rr", "mosquitto_ctrl":
		// aliases of subcommands; their messages show the alias
		return append([]string{name}, argv[1:]...)
	case "mosquitto_passwd":
		if len(argv) == 1 {
			return []string{"passwd"}
		}
		// Mosquitto must be able to read the hashes, unless a later -H asks for others.
		return append([]string{"passwd", "-H", "sha512-pbkdf2"}, argv[1:]...)
	case "mosquitto_signal":
		return append([]string{"signal"}, argv[1:]...)
	}
	return argv[1:]
}

// programName returns the name by which the binary was started.
func programName(path string) string { return strings.TrimSuffix(filepath.Base(path), ".exe") }

// isMosquitto reports whether this process stands in for Mosquitto's broker.
func isMosquitto() bool { return programName(os.Args[0]) == "mosquitto" }

package installation

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/uniomq/unio/internal/lib/processes"
)

// Running returns the process id of a Mosquitto that runs with a configuration, or 0. It finds one
// only on Linux, or as a service of Windows.
func Running(configFile string) int {
	conf, err := os.Stat(configFile)
	if err != nil {
		return 0
	}
	if ofService, err := os.Stat(MosquittoConfig()); err == nil && os.SameFile(ofService, conf) {
		if process, _ := processes.OfService("mosquitto"); process != 0 {
			return process
		}
	}
	all, _ := processes.All()
	for _, p := range all {
		if filepath.Base(p.Args[0]) != "mosquitto" {
			continue
		}
		if slices.ContainsFunc(p.Args[1:], func(arg string) bool {
			info, err := os.Stat(p.Resolve(arg))
			return err == nil && os.SameFile(info, conf)
		}) {
			return p.ID
		}
	}
	return 0
}

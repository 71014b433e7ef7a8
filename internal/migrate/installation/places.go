package installation

import (
	"cmp"
	"os"
	"path/filepath"
	"runtime"

	"github.com/uniomq/unio/internal/lib/processes"
)

// ServiceName is the name of Unio's service.
const ServiceName = "unio"

// Places are the folders that a broker uses, and its user.
type Places struct {
	Config, Data, Log string
	User              string // "" for that of Mosquitto's configuration
}

// System returns the folders of a broker that is a service of this machine.
func System() Places {
	if places, ok := OfInstaller(); ok {
		return places
	}
	return Places{Config: "/etc/unio", Data: "/var/lib/unio", Log: "/var/log/unio"}
}

// OfInstaller returns the folders beside this program, if the installer for Windows has put it
// there.
func OfInstaller() (places Places, ok bool) {
	if runtime.GOOS != "windows" {
		return Places{}, false
	}
	program, err := os.Executable()
	if err != nil {
		return Places{}, false
	}
	folder := filepath.Dir(program)
	return Below(folder), exists(filepath.Join(folder, "uninstall-unio.exe"))
}

// HasPackage reports whether a package or the installer has prepared the folders of System.
func HasPackage() bool {
	_, hasInstaller := OfInstaller()
	return hasInstaller || exists("/usr/lib/systemd/system/unio.service")
}

// Below returns folders that are all in one folder.
func Below(dir string) Places {
	return Places{Config: dir, Data: filepath.Join(dir, "data"), Log: filepath.Join(dir, "log")}
}

// ConfigFile returns the path of the configuration.
func (p Places) ConfigFile() string { return filepath.Join(p.Config, "unio.conf") }

// MosquittoConfig returns the configuration that the service of an installed Mosquitto reads.
func MosquittoConfig() string {
	if runtime.GOOS != "windows" {
		return "/etc/mosquitto/mosquitto.conf"
	}
	usual := filepath.Join(os.Getenv("ProgramFiles"), "mosquitto")
	return filepath.Join(cmp.Or(os.Getenv("MOSQUITTO_DIR"), usual), "mosquitto.conf")
}

// WindowsRestart returns the commands after which the Windows service runs with the configuration
// as it is now.
func WindowsRestart() []string {
	const start = "net start " + ServiceName
	switch process, isInstalled := processes.OfService(ServiceName); {
	case !isInstalled:
		return []string{"unio service install", start}
	case process != 0:
		return []string{"net stop " + ServiceName, start}
	}
	return []string{start}
}

package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cli/datadir"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/host"
)

// The TLS listener gets the first free one of tlsPortChoices ports that begin at firstTLSPort.
const firstTLSPort, tlsPortChoices = 8883, 10

// accountsFile is the default of admin_file in a data folder.
const accountsFile = "admin.json"

// Installer writes the files of "unio init" for the console's "Set up this broker".
type Installer struct {
	// Folder gets the files. It is an absolute path.
	Folder string
	// Port and ConsolePort are those of the running broker, which keeps them.
	Port, ConsolePort uint16
	// HasStore says that the running broker stores its data in a default folder.
	HasStore bool
	// Obstacle says why this process cannot go on with a configuration, or is nil.
	Obstacle error
	// Stop ends the running broker, so that its process can start the one with the files.
	Stop func()
	// Remote offers the setup on the network, after PrepareRemote.
	Remote bool
	// Host is the name or address of a container's host. It is empty outside of containers.
	Host string

	// certs is a temporary folder with the CA and the certificate of a remote setup.
	certs string
}

var _ admin.Installer = (*Installer)(nil)

// ConfigFile returns the path of the configuration that Install writes.
func (i *Installer) ConfigFile() string { return filepath.Join(i.Folder, "unio.conf") }

// Plan implements admin.Installer.
func (i *Installer) Plan() (admin.SetupPlan, error) {
	plan := admin.SetupPlan{Folder: i.Folder, Port: i.Port, Remote: i.Remote}
	l, err := i.freeLayout()
	if err != nil {
		return plan, err
	}
	name := cmp.Or(i.Host, host.Preferred())
	plan.ConsoleURL = "https://" + net.JoinHostPort(name, strconv.Itoa(int(i.ConsolePort)))
	if i.Host == "" {
		plan.Command, plan.ServiceCommand = l.startCommand(), l.serviceCommand()
	}
	plan.TLSPort, err = i.freeTLSPort()
	return plan, err
}

// UnusedConfiguration says how to use the configuration that the folder has already. Without one
// it returns "".
func (i *Installer) UnusedConfiguration() string {
	l, err := layoutOf(i.Folder)
	if err != nil || !exists(l.conf) {
		return ""
	}
	return l.howToUse()
}

func (l *layout) howToUse() string {
	return l.conf + " exists already. To use it, stop the broker, and start it with: " +
		l.startCommand()
}

// freeLayout returns the paths, or why the files cannot be written there.
func (i *Installer) freeLayout() (*layout, error) {
	l, err := layoutOf(i.Folder)
	if err != nil {
		return nil, err
	}
	if exists(l.conf) {
		return nil, errors.New(l.howToUse())
	}
	if i.Obstacle != nil {
		return nil, i.Obstacle
	}
	for _, path := range []string{l.certs, l.data, l.flowFile()} {
		if exists(path) {
			return nil, fmt.Errorf("%s exists already, and nothing is overwritten. Start the "+
				"broker in an empty folder", path)
		}
	}
	if err := files.MayCreate(l.conf); err != nil {
		return nil, fmt.Errorf("the broker may not write to %s. Start it in a folder of your own",
			i.Folder)
	}
	return l, nil
}

// freeTLSPort tries the ports on loopback, because the operator has not opened the network yet.
func (i *Installer) freeTLSPort() (uint16, error) {
	for port := uint16(firstTLSPort); port < firstTLSPort+tlsPortChoices; port++ {
		socket, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(port))))
		if err == nil {
			return port, socket.Close()
		}
	}
	return 0, fmt.Errorf("the ports %d to %d are in use. 'unio init --tls-port PORT' takes another "+
		"one", firstTLSPort, firstTLSPort+tlsPortChoices-1)
}

// Install implements admin.Installer.
func (i *Installer) Install(plan admin.SetupPlan, choices admin.SetupChoices) error {
	l, err := i.freeLayout()
	if err != nil {
		return err
	}
	a := &answers{
		lan: choices.Network, tls: true, features: features{history: true},
		port: plan.Port, tlsPort: plan.TLSPort, consolePort: i.ConsolePort,
		lanConsole: choices.Console, names: i.names(),
	}
	created, err := l.claim()
	if err == nil {
		err = i.writeCertificate(l, a)
	}
	if err == nil {
		err = i.requestTakeover(l)
	}
	if err == nil {
		err = l.writeFirstFiles(a, choices)
	}
	if err == nil {
		return nil
	}
	for _, path := range created {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return files.Explain(err)
}

// requestTakeover keeps what the running broker has stored. Its API keys are copied now, because
// the first operator joins them in one file.
func (i *Installer) requestTakeover(l *layout) error {
	if !i.HasStore {
		return nil
	}
	trial := datadir.OwnTrial(i.Port)
	isRequested, err := trial.RequestTakeover(l.data)
	if err != nil || !isRequested {
		return err
	}
	return datadir.CopyIfAbsent(filepath.Join(trial.Dir, accountsFile),
		filepath.Join(l.data, accountsFile))
}

// Restart implements admin.Installer.
func (i *Installer) Restart() { i.Stop() }

// claim creates the two folders and an empty configuration, and fails if one of them exists. It
// returns the paths that it has created, also with an error.
func (l *layout) claim() (created []string, _ error) {
	if err := os.Mkdir(l.data, 0o750); err != nil {
		return created, err
	}
	created = append(created, l.data)
	if err := os.Mkdir(l.certs, 0o755); err != nil {
		return created, err
	}
	created = append(created, l.certs)
	conf, err := os.OpenFile(l.conf, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return created, err
	}
	return append(created, l.conf), conf.Close()
}

// writeFirstFiles is write for a broker that has a certificate and an operator, and no MQTT user.
func (l *layout) writeFirstFiles(a *answers, choices admin.SetupChoices) error {
	users, err := auth.OpenOrNewEditor(l.passwords())
	if err != nil {
		return err
	}
	if err := users.Save(); err != nil {
		return err
	}
	operators := accounts.New(nil, nil)
	useFile, err := operators.Prepare(filepath.Join(l.data, accountsFile))
	if err != nil {
		return err
	}
	useFile()
	if err := operators.Add(choices.Operator, accounts.Admin, choices.Password); err != nil {
		return err
	}
	return l.writeConfiguration(a, io.Discard)
}

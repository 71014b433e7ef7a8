package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/operator"
	"github.com/uniomq/unio/internal/lib/files"
)

// sending is one call of "unio signal".
type sending struct {
	configFile string
	pid        int
	all        bool
}

// signalCommand returns the command "unio signal", which does what mosquitto_signal does.
func signalCommand() *cobra.Command {
	var s sending
	cmd := &cobra.Command{
		Use:   "signal [-c FILE | -p PID | -a] SIGNAL",
		Short: "Tell a running broker to reload, to rotate its log, or to stop",
		Long: `Signal sends a signal to a broker on this host. SIGNAL is one of:

  config-reload  reload the configuration and its files
  log-rotate     reopen the log files after another program has renamed them
  shutdown       stop
  tree-print     print all subscriptions to the standard output of the broker

If only one broker is running, no flag is needed. The command prints nothing if the signal was
delivered. On Linux, config-reload returns once the new configuration is active, and fails if the
broker rejected it. For the other signals, see the broker's log.`,
		Example:               "  unio signal -c /etc/unio/unio.conf log-rotate",
		Args:                  exit.Arguments("SIGNAL"),
		DisableFlagsInUseLine: true,
		RunE: func(_ *cobra.Command, args []string) error {
			return exit.Failed(s.send(args[0]))
		},
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVarP(&s.configFile, "config-file", "c", "",
		"the broker that runs with the configuration `FILE`")
	fs.IntVarP(&s.pid, "pid", "p", 0, "the broker with this process `ID`")
	fs.BoolVarP(&s.all, "all", "a", false, "all brokers running on this host")
	cmd.MarkFlagsMutuallyExclusive("config-file", "pid", "all")
	return cmd
}

func (s *sending) send(name string) error {
	if len(named) == 0 {
		return errors.New("this system has no signals; 'unio service stop' stops the broker")
	}
	if _, known := named[name]; !known {
		return exit.With(exit.Invalid, fmt.Errorf(
			"expected config-reload, log-rotate, shutdown or tree-print, not %q", name))
	}
	pids, err := s.find()
	if err != nil {
		return err
	}
	var errs []error
	for _, pid := range pids {
		errs = append(errs, sendTo(pid, name))
	}
	return errors.Join(errs...)
}

// find returns the process ids of the brokers that get the signal.
func (s *sending) find() ([]int, error) {
	switch {
	case s.pid < 0:
		return nil, exit.With(exit.Invalid, fmt.Errorf("-p: expected a process id, not %d", s.pid))
	case s.pid > 0:
		return []int{s.pid}, nil
	case s.configFile != "":
		pid, err := configuredPID(s.configFile)
		return []int{pid}, err
	}
	pids, err := brokers()
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w; select the broker with -c FILE or -p PID", err)
	case len(pids) == 0:
		return nil, errors.New(
			"no broker is running on this host, or it belongs to another user: then use sudo")
	case len(pids) > 1 && !s.all:
		return nil, exit.With(exit.Invalid, fmt.Errorf(
			"several brokers are running, with process ids %s; choose one with -p PID, or all "+
				"with -a",
			strings.Trim(fmt.Sprint(pids), "[]")))
	}
	return pids, nil
}

// configuredPID returns the process id of the broker of a configuration.
func configuredPID(configFile string) (int, error) {
	cfg, err := load(configFile)
	if err != nil {
		return 0, exit.With(exit.OfConfig(err), err)
	}
	if cfg.PIDFile == "" {
		pid, err := operator.PID(context.Background(), load, configFile)
		// the id of a broker in a container means another process here
		if here, _ := brokers(); err == nil && slices.Contains(here, pid) {
			return pid, nil
		}
		return 0, fmt.Errorf("%s has no pid_file, and no admin socket leads to its broker; "+
			"select the broker with -p PID", configFile)
	}
	text, err := files.Read(cfg.PIDFile, files.MaxSecret)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("the broker of %s is not running: there is no pid_file %s",
			configFile, cfg.PIDFile)
	}
	if err != nil {
		return 0, err
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || pid <= 0 {
		return 0, fmt.Errorf("the broker of %s is not running: its pid_file %s has no process id",
			configFile, cfg.PIDFile)
	}
	if others, err := brokers(); err == nil && !slices.Contains(others, pid) {
		return 0, fmt.Errorf("process %d, which %s names, is not a broker, or belongs to another "+
			"user: then use sudo", pid, cfg.PIDFile)
	}
	return pid, nil
}

// sendTo sends a signal to a process.
func sendTo(pid int, name string) error {
	if name == "config-reload" {
		if asked, err := askReload(pid); asked {
			return err
		}
	}
	number := named[name]
	if others, err := brokers(); number == rotateSignal &&
		(err != nil || !slices.Contains(others, pid)) {
		// the process may be Mosquitto, which rotateSignal would end
		number = named["config-reload"]
	}
	p, err := os.FindProcess(pid)
	if err == nil {
		err = p.Signal(number)
	}
	switch {
	case errors.Is(err, os.ErrProcessDone):
		return fmt.Errorf("there is no process %d", pid)
	case errors.Is(err, syscall.EPERM):
		return fmt.Errorf("process %d belongs to another user; use sudo", pid)
	case err != nil:
		return fmt.Errorf("process %d: %w", pid, err)
	}
	return nil
}

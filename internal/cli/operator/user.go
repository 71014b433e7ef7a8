package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/admin/newdevice"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/cert"
	"github.com/uniomq/unio/internal/cli/exit"
)

// userCommand returns the command "unio user".
func userCommand(t *target) *cobra.Command {
	list := &cobra.Command{
		Use: "list", Short: "List the MQTT users of the console and of password files",
		Example: "  unio user list",
		Args:    exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			return t.listAll(cmd, c, "/users", []string{"NAME", "FILE"},
				func(item json.RawMessage) ([]cell, error) {
					var u api.FileUser
					err := json.Unmarshal(item, &u)
					return []cell{text(u.Name), text(u.File)}, err
				})
		}),
	}
	return group("user", "Add, list, change and remove the logins of devices",
		`User manages the logins of devices and other MQTT clients. For the people who use the
console, see 'unio admin user'.`, addDeviceCommand(t), list, userPasswordCommand(t),
		removeUserCommand(t))
}

// deviceAdder has the flags of "unio user add".
type deviceAdder struct {
	*target
	request newdevice.NewDevice
	kind    string
	tls     bool
	wait    time.Duration
}

func addDeviceCommand(t *target) *cobra.Command {
	a := &deviceAdder{target: t}
	kinds := strings.Join(newdevice.Kinds(), ", ")
	cmd := &cobra.Command{
		Use:   "add NAME [--cert] [--for KIND] [--topic FILTER]... [OPTION...]",
		Short: "Create a login for a device, and print what to paste into it",
		Long: `Add creates the user NAME with a random password. It may publish and subscribe below
NAME/, and all other clients keep their rights. The standard output is what to paste into the
device, with this broker's address and CA. The password is shown only this once.

With --cert, the device gets a certificate instead of a password. The command writes it to
NAME.crt, and its key to NAME.key, in the current folder. The broker signs it with the CA of a
listener that has require_certificate and use_identity_as_username.

On a terminal, the command then waits for the device's first message, and says why a client is
refused meanwhile.`,
		Example: `  unio user add kitchen -c /etc/unio/unio.conf
  unio user add porch --for esphome --topic 'homeassistant/#' -c /etc/unio/unio.conf`,
		PreRunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) != 1:
				return exit.Usage(exit.Invalid, errors.New("expected one NAME"))
			case !slices.Contains(newdevice.Kinds(), a.kind):
				return exit.Usage(exit.Invalid,
					fmt.Errorf("--for: expected one of %s, not %q", kinds, a.kind))
			case a.request.Cert && !newdevice.TakesCertificate(a.kind):
				return exit.Usage(exit.Invalid, fmt.Errorf(
					"--for %s has no snippet with a certificate: leave out --cert", a.kind))
			case a.request.Cert && !a.tls:
				return exit.Usage(exit.Invalid,
					errors.New("--cert needs TLS: leave out --tls=false"))
			case a.wait < 0:
				return exit.Usage(exit.Invalid, errors.New("--wait: expected 0 or more"))
			}
			out, isFile := cmd.OutOrStdout().(*os.File)
			if !cmd.Flags().Changed("wait") && isFile && ask.IsTerminal(out) && !t.asJSON {
				a.wait = 10 * time.Minute
			}
			a.request.Name = args[0]
			return nil
		},
		RunE: t.asks(a.run),
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.BoolVar(&a.request.Cert, "cert", false, "give it a certificate instead of a password")
	fs.StringVar(&a.kind, "for", "mosquitto_pub", "the `KIND` of device: "+kinds)
	fs.StringArrayVar(&a.request.Topics, "topic", nil,
		"another topic `FILTER` that it may use; may be repeated")
	fs.StringVar(&a.request.Host, "host", "",
		"the `HOST` at which the device reaches the broker; by default an address of the broker")
	fs.BoolVar(&a.tls, "tls", true, "prefer a listener with TLS; --tls=false prefers one without")
	fs.DurationVar(&a.wait, "wait", 0,
		"wait this `TIME` for the first message; 10m on a terminal, and otherwise 0")
	fs.BoolVar(&a.request.Force, "force", false,
		"create it even if that may lock out other clients")
	return cmd
}

// create asks the broker for the login.
func (a *deviceAdder) create(
	ctx context.Context, c *client.Client, device *newdevice.AddedDevice,
) error {
	err := c.Do(ctx, http.MethodPost, "/devices", nil, &a.request, device)
	if p, ok := errors.AsType[*client.Problem](err); ok && p.Code == "would_lock_out" {
		return fmt.Errorf("%w. Or use --force", err)
	}
	return err
}

// createWithFiles is create, and writes the certificate and its key to the current folder. It tries
// that folder first, because the broker tells the key only once.
func (a *deviceAdder) createWithFiles(
	ctx context.Context, c *client.Client, device *newdevice.AddedDevice,
) error {
	if err := newdevice.CheckName(a.request.Name); err != nil {
		return exit.With(exit.Invalid, err)
	}
	certFile, keyFile := a.request.Name+".crt", a.request.Name+".key"
	for _, path := range []string{certFile, keyFile} {
		if err := cert.Create(path, nil, 0o600); err != nil {
			return fmt.Errorf("the device needs the new file %s: %w. Move an old one away, or "+
				"run this in another folder", path, err)
		}
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	if err := a.create(ctx, c, device); err != nil {
		return err
	}
	err := errors.Join(cert.Create(keyFile, []byte(device.Key), 0o600),
		cert.Create(certFile, []byte(device.Certificate), 0o644))
	if err != nil {
		return fmt.Errorf("the user exists, but its files are missing: %w. Run 'unio user remove "+
			"%s', and add it again", err, device.Name)
	}
	return nil
}

func (a *deviceAdder) run(cmd *cobra.Command, c *client.Client, _ []string) error {
	create := a.create
	if a.request.Cert && !a.asJSON {
		create = a.createWithFiles
	}
	var device newdevice.AddedDevice
	if err := create(cmd.Context(), c, &device); err != nil {
		return err
	}
	if a.wait == 0 {
		return a.print(cmd, &device)
	}
	// The watch begins first, because a script may use the login at once.
	watch, watchErr := watchDevice(cmd.Context(), c, &device, a.wait)
	if err := errors.Join(a.print(cmd, &device), watchErr); err != nil {
		return err
	}
	return watch.awaitMessage(cmd.ErrOrStderr())
}

// print writes the snippet to the standard output, and all else to the standard error output.
func (a *deviceAdder) print(cmd *cobra.Command, d *newdevice.AddedDevice) error {
	if a.asJSON {
		return writeJSON(cmd.OutOrStdout(), d)
	}
	notes := cmd.ErrOrStderr()
	fmt.Fprintf(notes, "Created the user %s, who may use %s.\n", d.Name,
		printable(strings.Join(d.Topics, ", ")))
	if d.Certificate == "" {
		fmt.Fprintf(notes, "Its password is shown only now: %s\n", d.Password)
	} else {
		fmt.Fprintf(notes, "Its certificate is in %s.crt, and the only copy of its key in "+
			"%[1]s.key.\n", d.Name)
	}
	for _, file := range d.Files {
		fmt.Fprintf(notes, "Added its lines to %s.\n", printable(file))
	}
	for _, warning := range d.Warnings {
		fmt.Fprintln(notes, "Warning:", printable(warning))
	}
	if len(d.Endpoints) == 0 {
		return nil
	}
	preferred := slices.IndexFunc(d.Endpoints,
		func(e newdevice.DeviceEndpoint) bool { return e.TLS == a.tls })
	for _, snippet := range d.Endpoints[max(preferred, 0)].Snippets {
		if snippet.Kind == a.kind {
			fmt.Fprintf(notes, "%s\n\n", snippet.Help)
			_, err := io.WriteString(cmd.OutOrStdout(), snippet.Text)
			return err
		}
	}
	return fmt.Errorf("the broker has no snippet for %s", a.kind)
}

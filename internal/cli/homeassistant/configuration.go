package homeassistant

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/uniomq/unio/internal/transport/certs"
)

// configuration returns the text of the broker's configuration file.
func (a *app) configuration(ctx context.Context, o *options) []byte {
	var b bytes.Buffer
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line(`# Written from the app's options at each start.
user root
log_timestamp_format %%Y-%%m-%%d %%H:%%M:%%S
persistence true
persistence_location %s
max_queued_messages 8192
password_file %s
auth_http_url %s/auth
auth_http_header_file %s
auth_http_reply status
auth_http_skip_anonymous true
auth_http_field username %%u
auth_http_field password %%p`,
		a.data(""), a.data("passwd"), a.supervisor.url, a.data("headers"))
	for _, destination := range o.LogDestinations {
		line("log_dest %s", destination)
	}
	if o.Debug {
		line("log_type all")
	} else {
		for _, kind := range o.LogTypes {
			line("log_type %s", kind)
		}
	}
	if o.Customize.Active {
		line("include_dir %s", filepath.Join(a.root, "share", o.Customize.Folder))
	}
	// This overrides the files of customize. In Mosquitto's app, their line lets nobody in.
	line("allow_anonymous %t", o.Anonymous)
	listeners := func(plain, ws int, tls string) {
		line("\nlistener %d %s\n%s", a.ports[plain], a.address, tls)
		line("listener %d %s\nprotocol websockets\n%s", a.ports[ws], a.address, tls)
	}
	listeners(mqttPort, wsPort, "")
	if tls := a.tlsLines(ctx, o); tls != "" {
		listeners(mqttsPort, wssPort, tls)
	}
	line("admin_proxy_auth %s X-Remote-User-Name\nadmin_frame_ancestors 'self'", a.ingress)
	for _, name := range o.Admins {
		line("admin_proxy_admin %s", name)
	}
	line("admin_listener %d %s", a.ports[consolePort], cmp.Or(a.address, "0.0.0.0"))
	line("websockets_forwarded_for %s", a.ingress)
	return b.Bytes()
}

// tlsLines returns the options of the TLS listeners, or nothing if those must stay closed. Files
// that cannot be used never stop the app, because the other listeners do not need them.
func (a *app) tlsLines(ctx context.Context, o *options) string {
	if !a.asksForTLS(o) {
		fmt.Fprintf(a.log, "TLS is off: the options certfile and keyfile name no files in %s.\n",
			a.ssl(""))
		return ""
	}
	if err := a.checkTLS(ctx, o); err != nil {
		a.warn("the TLS listeners stay closed: %v", err)
		return ""
	}
	lines := fmt.Sprintf("certfile %s\nkeyfile %s\nrequire_certificate %t\n",
		a.ssl(o.CertFile), a.ssl(o.KeyFile), o.RequireCertificate)
	if o.CAFile == "" {
		return lines
	}
	// Without client certificates, the file only completes the chain that the broker sends.
	if err := a.checkAuthority(ctx, o); err != nil {
		a.warn("the option cafile is not used: %v", err)
		return lines
	}
	return lines + "cafile " + a.ssl(o.CAFile) + "\n"
}

// asksForTLS reports whether the user has done anything to get TLS.
func (a *app) asksForTLS(o *options) bool {
	isSet := func(name, byDefault string) bool {
		if name != byDefault {
			return name != ""
		}
		_, err := os.Stat(a.ssl(name))
		return err == nil
	}
	return o.RequireCertificate || isSet(o.CertFile, defaultCertFile) ||
		isSet(o.KeyFile, defaultKeyFile)
}

// checkTLS returns an error unless the TLS listeners can be as secure as the options demand.
func (a *app) checkTLS(ctx context.Context, o *options) error {
	if err := a.checkFile("certfile", o.CertFile); err != nil {
		return err
	}
	if err := a.checkFile("keyfile", o.KeyFile); err != nil {
		return err
	}
	if !o.RequireCertificate {
		return a.loadCertificates(ctx, o, "")
	}
	if err := a.checkAuthority(ctx, o); err != nil {
		return fmt.Errorf("require_certificate needs cafile, the CA of the clients: %w", err)
	}
	return nil
}

// checkAuthority returns an error unless a listener can use the option cafile.
func (a *app) checkAuthority(ctx context.Context, o *options) error {
	if err := a.checkFile("cafile", o.CAFile); err != nil {
		return err
	}
	return a.loadCertificates(ctx, o, a.ssl(o.CAFile))
}

// checkFile returns an error unless the value of an option is the name of a file in /ssl.
func (a *app) checkFile(option, name string) error {
	info, err := os.Stat(a.ssl(name))
	if err != nil || info.IsDir() || hasLineBreak(name) {
		return fmt.Errorf("expected the name of a file in %s as %s, not %q",
			a.ssl(""), option, name)
	}
	return nil
}

// loadCertificates reads the files as a listener will. caFile may be empty.
func (a *app) loadCertificates(ctx context.Context, o *options, caFile string) error {
	_, err := certs.Open(ctx, certs.Options{
		CertFile: a.ssl(o.CertFile), KeyFile: a.ssl(o.KeyFile), CAFile: caFile,
		RequireCertificate: o.RequireCertificate,
	})
	return err
}

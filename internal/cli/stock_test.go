//go:build e2e && unix

package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// stockFile is the commented configuration of Debian's package mosquitto.
const stockFile = "/usr/share/doc/mosquitto/examples/mosquitto.conf"

// stockLine matches an option that is commented out: "#" and the option's name, without a space
// between them.
var stockLine = regexp.MustCompile(`(?m)^#([a-z][a-z0-9_.]*)(?:[ \t]+(.*))?$`)

// listLine matches an option in testdata/stock-2.1.txt.
var listLine = regexp.MustCompile(`(?m)^([a-z][a-z0-9_.]*)(?: (.*))?$`)

// TestEachOptionOfTheStockFilesStartsOrSaysWhatIsMissing starts the broker with each single option
// of Mosquitto's commented configurations. Those of 2.0 come from Debian's package, and those of
// 2.1 from a list. It also tests all other options that the parser knows.
func TestEachOptionOfTheStockFilesStartsOrSaysWhatIsMissing(t *testing.T) {
	t.Parallel()
	testenv.File(t, stockFile, "mosquitto")
	files := map[string]map[string]string{ // by file: the options with their values
		"2.0":    commented(t, stockFile, stockLine, 80),
		"2.1":    commented(t, "testdata/stock-2.1.txt", listLine, 116),
		"others": {},
	}
	for _, o := range config.Options() {
		for _, word := range append([]string{o.Name}, o.Aliases...) {
			// Unio's own options for authentication need other options, see
			// TestEachOptionOfAuthenticationStarts.
			_, there := files["2.0"][word]
			if !there && (o.Since != "Unio" || !strings.HasPrefix(word, "auth_")) {
				files["others"][strings.Replace(word, "*", "x", 1)] = o.Default
			}
		}
	}
	tested := map[[2]string]bool{} // the files have many lines in common
	for _, name := range []string{"2.0", "2.1", "others"} {
		for word, value := range files[name] {
			if tested[[2]string{word, value}] {
				continue
			}
			tested[[2]string{word, value}] = true
			t.Run(name+"/"+word, func(t *testing.T) {
				t.Parallel()
				switchOn(t, optionOf(word), word, value)
			})
		}
	}
}

// commented returns the options in a file. The test fails if there are fewer than least.
func commented(t *testing.T, path string, line *regexp.Regexp, least int) map[string]string {
	t.Helper()
	text := contentOf(t, path)
	lines := map[string]string{}
	for _, match := range line.FindAllStringSubmatch(text, -1) {
		if optionOf(match[1]) != nil {
			lines[match[1]] = match[2]
		}
	}
	if len(lines) < least {
		t.Errorf("only %d options in %s", len(lines), path)
	}
	return lines
}

// optionOf returns the option with a name or an alias, or nil.
func optionOf(word string) *config.Option {
	all := config.Options()
	for i := range all {
		for _, name := range append([]string{all[i].Name}, all[i].Aliases...) {
			prefix, cut := strings.CutSuffix(name, "*")
			if name == word || cut && strings.HasPrefix(word, prefix) {
				return &all[i]
			}
		}
	}
	return nil
}

// switchOn starts a broker with one option, and the options that it needs.
func switchOn(t *testing.T, o *config.Option, word, value string) {
	listener := fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t))
	a := clitest.NewAuthority(t, "ca")
	line := word + " " + sample(t, o, value, a)
	lines := []string{listener, line}
	switch {
	case o.Name == "port":
		lines = []string{"bind_address 127.0.0.1", line}
	case o.Name == "bind_address":
		lines = []string{line, "port " + strconv.Itoa(testenv.FreePort(t))}
	case o.Name == "listener":
		lines = []string{line}
	case o.Name == "server_reference":
		lines = []string{listener, word + " node1.example:1883"}
	case o.Name == "shared_strategy":
		lines = []string{listener, word + " workers topic"}
	case o.Name == "tenant_from":
		lines = []string{listener, word + " user:@"}
	case o.Name == "tenant_create":
		lines = []string{listener, "tenant_from user:@", line}
	case o.Name == "flow_file":
		lines = []string{listener, word + " " + os.DevNull}
	case o.Name == "unix_socket_mode":
		lines = []string{"listener 0 " + filepath.Join(t.TempDir(), "s"), line}
	case o.Name == "per_listener_settings":
		lines = []string{line, listener}
	case o.Name == "plugin_opt_*":
		lines = []string{listener, "plugin mosquitto_acl_file.so", line}
	case o.Name == "plugin_use":
		lines = append(append([]string{"plugin_load x mosquitto_acl_file.so"},
			companions(t, "plugin", a)...), listener, line)
	case o.Scope == config.PerBridge:
		lines = append([]string{listener}, bridgeWith(o.Name, line, a)...)
	}
	lines = append(lines, companions(t, o.Name, a)...)
	path := clitest.File(t, lines...)
	cmd := exec.Command(clitest.Binary, "-c", path)
	cmd.Dir = openFolder(t) // Some options make the broker store its data there.
	p := clitest.Launch(t, cmd)
	if o.State != config.Refused {
		p.Await("running$|status")
		p.Terminate()
		return
	}
	status := p.Status()
	missing := regexp.MustCompile(regexp.QuoteMeta(path) + `:\d+: ` + regexp.QuoteMeta(word) +
		`: .*not supported`)
	if !slices.Contains([]int{exit.Invalid, exit.Plugin}, status) ||
		!missing.MatchString(p.Text()) {
		t.Errorf("%s: status %d:\n%s", line, status, p.Text())
	}
}

// bridgeWith returns a bridge with a line for an option, and with the lines that it needs besides.
func bridgeWith(option, line string, a *clitest.Authority) []string {
	lines := []string{"connection x", line}
	if option == "connection" {
		lines = lines[1:]
	}
	needed := []string{"address 127.0.0.1:1", "topic #"}
	certificate, key := filepath.Join(a.Dir, "ca.crt"), filepath.Join(a.Dir, "ca.key")
	switch option {
	case "bridge_certfile":
		needed = append(needed, "bridge_keyfile "+key, "bridge_cafile "+certificate)
	case "bridge_keyfile":
		needed = append(needed, "bridge_certfile "+certificate, "bridge_cafile "+certificate)
	case "bridge_require_ocsp":
		needed = append(needed, "bridge_cafile "+certificate)
	case "bridge_identity":
		needed = append(needed, "bridge_psk 00")
	case "bridge_psk":
		needed = append(needed, "bridge_identity x")
	case "remote_password", "remote_password_file":
		needed = append(needed, "remote_username x")
	case "bridge_proxy_password", "bridge_proxy_password_file":
		needed = append(needed, "bridge_proxy http://x@127.0.0.1:1")
	case "local_password":
		needed = append(needed, "local_username x")
	}
	for _, other := range needed {
		if !strings.HasPrefix(other, option+" ") {
			lines = append(lines, other)
		}
	}
	return lines
}

// companions returns the other lines that an option needs.
func companions(t *testing.T, option string, a *clitest.Authority) []string {
	certificate, key := filepath.Join(a.Dir, "ca.crt"), filepath.Join(a.Dir, "ca.key")
	switch option {
	case "plugin", "global_plugin", "plugin_load", "plugin_opt_*":
		return []string{"plugin_opt_acl_file " + sample(t, &config.Option{Name: "acl_file"}, "", a)}
	case "certfile":
		return []string{"keyfile " + key}
	case "keyfile":
		return []string{"certfile " + certificate}
	case "cafile", "capath", "ciphers", "ciphers_tls1.3", "disable_client_cert_date_checks",
		"tls_version", "use_identity_as_username", "use_subject_as_username":
		return []string{"certfile " + certificate, "keyfile " + key}
	case "require_certificate":
		return []string{"certfile " + certificate, "keyfile " + key, "cafile " + certificate}
	case "psk_hint":
		path := filepath.Join(t.TempDir(), "psk")
		servertest.Write(t, path, "device:0123456789abcdef\n")
		return []string{"psk_file " + path}
	case "acme_domain": // the broker must not ask a real authority
		return []string{"acme_directory https://127.0.0.1:1/directory"}
	case "http_dir", "websockets_origin", "websockets_forwarded_for":
		return []string{"protocol websockets"}
	case "proxy_protocol_v2_require_tls":
		return []string{"enable_proxy_protocol 2"}
	case "things_s3_endpoint", "things_s3_key_file", "things_s3_device_endpoint",
		"things_s3_region", "things_s3_tenant_folder":
		lines := []string{"things true"}
		for _, needed := range []string{"things_s3_endpoint", "things_s3_key_file"} {
			if needed != option {
				lines = append(lines, needed+" "+sample(t, &config.Option{Name: needed}, "", a))
			}
		}
		return lines
	case "admin_oidc_issuer":
		return []string{"admin_oidc_client_id x", "admin_oidc_role viewer *"}
	case "cluster_name":
		return []string{
			"user root", "persistence true", "persistence_location " + t.TempDir() + "/",
			fmt.Sprintf("cluster_listener %d 127.0.0.1", testenv.FreePort(t)),
		}
	}
	return nil
}

// sample returns a value for an option. It is the value in the stock file, if the broker can start
// with that.
func sample(t *testing.T, o *config.Option, value string, a *clitest.Authority) string {
	dir := t.TempDir()
	switch strings.TrimPrefix(o.Name, "bridge_") {
	case "address":
		return "127.0.0.1:1"
	case "topic":
		return "#"
	case "psk":
		return "00"
	case "proxy":
		return "socks5://127.0.0.1:1"
	case "tcp_keepalive":
		return "60 10 3"
	case "tcp_user_timeout":
		return "1000"
	case "certfile", "cafile":
		return filepath.Join(a.Dir, "ca.crt")
	case "keyfile":
		return filepath.Join(a.Dir, "ca.key")
	case "capath":
		return a.Dir
	case "http_dir", "acme_cache":
		return dir
	case "acme_domain":
		return "example.org"
	case "crlfile":
		return filepath.Join(dir, "crl") // the broker does not read it, because cafile is missing
	case "ciphers":
		return "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256"
	case "ciphers_tls1.3":
		return "TLS_AES_128_GCM_SHA256"
	case "tls_version":
		return "tlsv1.3"
	case "acl_file", "password_file", "psk_file", "rules_file":
		path := filepath.Join(dir, "file")
		servertest.Write(t, path, "")
		return path
	case "plugin", "global_plugin":
		return "/usr/lib/mosquitto_acl_file.so"
	case "plugin_load":
		return "x mosquitto_acl_file.so"
	case "things_s3_endpoint", "things_s3_device_endpoint":
		return "http://127.0.0.1:1"
	case "things_s3_key_file", "remote_password_file", "proxy_password_file":
		return testenv.WriteFile(t, filepath.Join(dir, "key"), "id:secret\n")
	case "include_dir":
		return dir
	case "audit_log":
		return filepath.Join(dir, "audit")
	case "pid_file":
		return filepath.Join(dir, "pid")
	case "bind_address":
		return "127.0.0.1"
	case "bind_interface":
		return "lo"
	case "port":
		return strconv.Itoa(testenv.FreePort(t))
	case "unix_socket_mode":
		return "0660"
	case "cluster_replicas":
		return "3"
	case "admin_proxy_auth":
		return "127.0.0.2 X-Remote-User"
	case "cluster_address":
		return "127.0.0.1:7883"
	case "listener", "admin_listener", "cluster_listener":
		return strconv.Itoa(testenv.FreePort(t)) + " 127.0.0.1"
	case "persistence_reserve":
		return "1000000"
	case "persistent_client_expiration":
		return "14d"
	case "accept_protocol_versions":
		return "4, 5"
	case "max_packet_size": // the stock file has 0, which Mosquitto refuses, too
		return "20"
	case "admin_oidc_issuer", "otlp_endpoint":
		return "http://127.0.0.1:1"
	case "admin_oidc_role":
		return "viewer *"
	case "log_type":
		return "all" // the test waits for a line in the log
	case "user":
		return "root"
	}
	switch {
	case o.Kind == config.Bool && o.State == config.Refused:
		return "true" // with false the option would do nothing
	case o.Repeated && value != "":
		return strings.Fields(value)[0]
	case value != "":
		return value
	case o.Kind == config.Bool:
		return "true"
	case o.Kind == config.Number:
		return "1"
	case o.Kind == config.Word:
		return o.Words[0]
	}
	return "x"
}

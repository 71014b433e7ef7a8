package newdevice

import (
	"crypto/rsa"
	"crypto/sha1"
	"crypto/x509"
	"embed"
	"encoding/binary"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// DeviceSnippet is what to paste into one kind of device or program.
type DeviceSnippet struct {
	Kind  string `json:"kind" enum:"mosquitto_pub,arduino,esphome,tasmota,python,node-red"`
	Title string `json:"title"`
	Help  string `json:"help" doc:"where to paste it"`
	Text  string `json:"text"`
}

// templates has a file for each kind. A line that begins with conditions of render is only
// there if all hold, and a word such as @HOST@ stands for a value. Package text/template
// would keep the linker from dropping unused methods.
//
//go:embed snippets
var templates embed.FS

var kinds = []DeviceSnippet{
	{Kind: "mosquitto_pub", Title: "mosquitto_pub", Help: "Run this in a shell, or in cmd."},
	{Kind: "arduino", Title: "Arduino", Help: "This sketch is for an ESP32, and needs the library " +
		"PubSubClient. Fill in your Wi-Fi."},
	{Kind: "esphome", Title: "ESPHome", Help: "Add this to the device's YAML file. Unless Home " +
		"Assistant connects to the device, also remove its api: section."},
	{Kind: "tasmota", Title: "Tasmota", Help: "Paste this into the console of the device's web " +
		"page. The device restarts."},
	{Kind: "python", Title: "Python", Help: "This program needs the package paho-mqtt."},
	{Kind: "node-red", Title: "Node-RED", Help: "Paste this into Import in Node-RED's menu, and " +
		"click Deploy."},
}

// Kinds returns the values of DeviceSnippet.Kind.
func Kinds() (names []string) {
	for _, k := range kinds {
		names = append(names, k.Kind)
	}
	return names
}

// TakesCertificate reports whether a kind has a snippet for a device with a certificate. Tasmota's
// console has no command for one in its usual builds.
func TakesCertificate(kind string) bool { return kind != "tasmota" }

// snippetsFor returns the snippets for an endpoint. plain is the one without TLS, or nil.
func snippetsFor(d *AddedDevice, at, plain *DeviceEndpoint) (all []DeviceSnippet) {
	for _, s := range kinds {
		if d.Certificate != "" && !TakesCertificate(s.Kind) {
			continue
		}
		target := at
		switch {
		case d.Certificate != "" && (s.Kind == "mosquitto_pub" || s.Kind == "python"):
			s.Help += fmt.Sprintf(" It reads %s.crt and %[1]s.key from the current folder.", d.Name)
		case !at.TLS:
		case s.Kind == "tasmota" && tasmotaFingerprint(at.leaf) != "":
			s.Help += " TLS needs a firmware that has it, as those for the ESP32 do."
		case s.Kind == "tasmota" && plain != nil:
			target = plain
			s.Help += " It connects without TLS. " + tasmotaNeeds
		case s.Kind == "tasmota":
			s.Help += " It connects only if its firmware trusts this broker's CA. " + tasmotaNeeds
		case s.Kind == "arduino" || s.Kind == "esphome":
			s.Help += helpForESP32(s.Kind, at)
		}
		s.Text = render(s.Kind, d, target)
		all = append(all, s)
	}
	return all
}

const tasmotaNeeds = "For TLS with a CA of your own, Tasmota needs a broker with an RSA key of " +
	"2048 bits. In the broker's folder, 'unio cert server --rsa' makes one."

// tasmotaFingerprint returns the SHA-1 by which Tasmota recognizes the key of a certificate, or ""
// if it cannot use that key.
func tasmotaFingerprint(leaf *x509.Certificate) string {
	const maxBits = 2048
	if leaf == nil {
		return ""
	}
	key, isRSA := leaf.PublicKey.(*rsa.PublicKey)
	if !isRSA || key.N.BitLen() > maxBits {
		return ""
	}
	var hashed []byte
	exponent := big.NewInt(int64(key.E))
	for _, part := range [][]byte{[]byte("ssh-rsa"), exponent.Bytes(), key.N.Bytes()} {
		hashed = binary.BigEndian.AppendUint32(hashed, uint32(len(part)))
		hashed = append(hashed, part...)
	}
	return fmt.Sprintf("% X", sha1.Sum(hashed))
}

// helpForESP32 returns what TLS needs on a board with mbedTLS.
func helpForESP32(kind string, at *DeviceEndpoint) (help string) {
	if at.CA == "" {
		help += " Also fill in the root certificate of the broker's CA."
	} else if kind == "esphome" {
		help += " TLS needs an ESP32 with the framework esp-idf."
	}
	if at.leaf != nil && isAddress(at.Host) && !slices.Contains(at.leaf.DNSNames, at.Host) {
		help += " Boards with mbedTLS 2 refuse the broker's certificate, because " + at.Host +
			" is not among its DNS names. For an IPv4 address, 'unio cert server' in the " +
			"broker's folder mends that."
	}
	return help
}

// render fills in the template of a kind. The name, the password and the host have no character
// that is special within the quotes of a template.
func render(kind string, d *AddedDevice, at *DeviceEndpoint) string {
	template, _ := templates.ReadFile("snippets/" + kind + ".txt") // A test renders each kind.
	fingerprint := tasmotaFingerprint(at.leaf)
	conditions := map[string]bool{
		"[plain]": !at.TLS, "[tls]": at.TLS,
		"[rsa]": fingerprint != "", "[no-rsa]": at.TLS && fingerprint == "",
		"[ca]": at.CA != "", "[public]": at.TLS && at.CA == "",
		"[password]": d.Certificate == "", "[cert]": d.Certificate != "",
	}
	var text strings.Builder
	for line := range strings.Lines(string(template)) {
		text.WriteString(conditionalLine(line, conditions))
	}
	login := fmt.Sprintf("-u %q -P %q", d.Name, d.Password)
	if d.Certificate != "" {
		login = fmt.Sprintf("--cert %q --key %q", d.Name+".crt", d.Name+".key")
	}
	ca := strings.TrimSpace(at.CA)
	if ca == "" {
		ca = "THE ROOT CERTIFICATE IN PEM"
	}
	values := []string{
		"@NAME@", d.Name, "@PASSWORD@", d.Password, "@TOPIC@", stateTopic(d.Name),
		"@HOST@", at.Host, "@PORT@", strconv.Itoa(int(at.Port)), "@LOGIN_OPTIONS@", login,
		"@CA_BY_ECHO@", echoCommands(ca, "unio-ca.crt"), "@FINGERPRINT@", fingerprint,
	}
	values = slices.Concat(values, pemValues("CA", ca), pemValues("CERT", d.Certificate),
		pemValues("KEY", d.Key))
	return strings.NewReplacer(values...).Replace(text.String())
}

// conditionalLine returns a line of a template without its conditions, or "" if one does not hold.
func conditionalLine(line string, conditions map[string]bool) string {
	first, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
	holds, isCondition := conditions[first]
	switch {
	case !isCondition:
		return line
	case !holds:
		return ""
	}
	return conditionalLine(rest+"\n", conditions)
}

// pemValues returns the words that stand for a PEM block in templates, each followed by its value.
func pemValues(word, block string) []string {
	block = strings.TrimSpace(block)
	return []string{
		"@" + word + "@", block, "@" + word + "_IN_JSON@", strconv.Quote(block),
		"@" + word + "_IN_YAML@", strings.ReplaceAll(block, "\n", "\n    "),
	}
}

// echoCommands returns commands that write a PEM block to a file in both sh and cmd, because the
// operator's system need not be the broker's. cmd ends each line with a space, which PEM allows.
func echoCommands(block, file string) string {
	var commands []string
	redirect := " > "
	for line := range strings.SplitSeq(block, "\n") {
		commands = append(commands, "echo "+line+redirect+file)
		redirect = " >> "
	}
	return strings.Join(commands, "\n")
}

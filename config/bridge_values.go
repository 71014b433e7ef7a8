package config

import (
	"encoding/hex"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// setAddress handles address.
func setAddress(t *target, v value) error {
	if len(t.bridge.Addresses) > 0 {
		return problem("is given twice; write all brokers on one line, separated by spaces")
	}
	var all []BridgeAddress
	for _, word := range withoutComment(strings.Fields(v.text)) {
		a, ok := readAddress(word)
		if !ok {
			// what is before an @ may be a password
			return expected("HOST or HOST:PORT, and an IPv6 address in brackets, not %q",
				word[strings.LastIndexByte(word, '@')+1:])
		}
		all = append(all, a)
	}
	if len(all) == 0 {
		return expected("HOST or HOST:PORT, found nothing")
	}
	t.bridge.Addresses = all
	return nil
}

// readAddress reads HOST or HOST:PORT. As in Mosquitto, an IPv6 address without brackets is
// possible, and the part after its last colon is the port. If that leaves no address, there is no
// port.
func readAddress(word string) (a BridgeAddress, ok bool) {
	host, port := word, strconv.Itoa(DefaultPort)
	if i := strings.LastIndexByte(word, ':'); i >= 0 && isHost(word[:i]) {
		host, port = word[:i], word[i+1:]
	}
	number, err := strconv.ParseUint(port, 10, 16)
	a = BridgeAddress{Host: strings.Trim(host, "[]"), Port: uint16(number)}
	return a, isHost(host) && err == nil && number > 0
}

// isHost reports whether a word is a host name or an IP address. An IPv6 address may be in
// brackets.
func isHost(word string) bool {
	if inside, cut := strings.CutPrefix(word, "["); cut {
		inside, closed := strings.CutSuffix(inside, "]")
		a, err := netip.ParseAddr(inside)
		return closed && err == nil && a.Is6()
	}
	_, err := netip.ParseAddr(word)
	return err == nil || word != "" && !strings.ContainsAny(word, ":/@[]")
}

// setBindAddress handles bridge_bind_address.
func setBindAddress(t *target, v value) error {
	if _, err := netip.ParseAddr(v.text); err != nil {
		return expected("an IP address of this host, not %q", v.text)
	}
	return setOnce(&t.bridge.BindAddress, v.text)
}

// setBridgePSK handles bridge_psk. The messages do not show the key.
func setBridgePSK(t *target, v value) error {
	if _, err := hex.DecodeString(v.text); err != nil {
		return expectedTLS("a key in hexadecimal: two digits for each byte, without 0x")
	}
	return setOnce(&t.bridge.TLS.PSK, v.text)
}

// setTCPKeepAlive handles bridge_tcp_keepalive.
func setTCPKeepAlive(t *target, v value) error {
	n := readNumbers(v.text)
	if len(n) != 3 || slices.Min(n) < 1 {
		return expected("three positive numbers: IDLE INTERVAL COUNT, such as 60 10 3")
	}
	t.bridge.TCPKeepAlive = TCPKeepAlive{
		Idle: inSeconds(n[0]), Interval: inSeconds(n[1]), Count: n[2],
	}
	return nil
}

// setRestart handles restart_timeout. As in Mosquitto, 0 counts as one second.
func setRestart(t *target, v value) error {
	n := readNumbers(v.text)
	if len(n) < 1 || len(n) > 3 || slices.Min(n) < 0 {
		return expected("a number of seconds, or BASE CAP [STABLE], such as 5 30")
	}
	r := BridgeRestart{Base: inSeconds(max(n[0], 1)), Cap: inSeconds(max(n[0], 1))}
	if len(n) > 1 {
		r.Cap = inSeconds(n[1])
	}
	if len(n) > 2 {
		r.Stable = inSeconds(n[2])
	}
	if r.Cap < r.Base {
		return expected("a CAP that is not lower than BASE")
	}
	t.bridge.Restart = r
	return nil
}

func inSeconds(n int) time.Duration { return time.Duration(n) * time.Second }

// readNumbers reads a list of numbers; nil if it has something else.
func readNumbers(text string) (all []int) {
	for _, word := range withoutComment(strings.Fields(text)) {
		n, err := strconv.ParseInt(word, 10, 32)
		if err != nil {
			return nil
		}
		all = append(all, int(n))
	}
	return all
}

// withoutComment returns the words before the first one that begins with #.
func withoutComment(words []string) []string {
	i := slices.IndexFunc(words, func(word string) bool { return word[0] == '#' })
	if i >= 0 {
		return words[:i]
	}
	return words
}

// isString reports whether a text can be sent in an MQTT packet.
func isString(text string) bool {
	return len(text) <= math.MaxUint16 && !strings.Contains(text, "\x00")
}

package certs

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// OlderDevices is the value of ciphers that also admits clients without forward secrecy.
const OlderDevices = "DEFAULT:kRSA"

// foreignNames are OpenSSL's names of the suites that older devices offer, and that are not
// available.
var foreignNames = map[uint16]string{
	0x0004: "RC4-MD5", 0x0005: "RC4-SHA", 0x000a: "DES-CBC3-SHA", 0x003d: "AES256-SHA256",
	0x0033: "DHE-RSA-AES128-SHA", 0x0039: "DHE-RSA-AES256-SHA",
	0x0067: "DHE-RSA-AES128-SHA256", 0x006b: "DHE-RSA-AES256-SHA256",
	0x009e: "DHE-RSA-AES128-GCM-SHA256", 0x009f: "DHE-RSA-AES256-GCM-SHA384",
	0xc011: "ECDHE-RSA-RC4-SHA", 0xc012: "ECDHE-RSA-DES-CBC3-SHA",
	0xc024: "ECDHE-ECDSA-AES256-SHA384", 0xc028: "ECDHE-RSA-AES256-SHA384",
	0xc09c: "AES128-CCM", 0xc0a0: "AES128-CCM8",
	0xc0ac: "ECDHE-ECDSA-AES128-CCM", 0xc0ae: "ECDHE-ECDSA-AES128-CCM8",
}

// offerError is the error of a handshake without a common cipher suite, in words.
type offerError struct {
	error
	text string
}

func (e *offerError) Error() string { return e.text }
func (e *offerError) Unwrap() error { return e.error }

// ExplainSuites names the suites in an error of crypto/tls about a client that has none in common
// with the server, and says how to admit that client. It returns any other error as it is.
func ExplainSuites(err error) error {
	const renegotiationSignal = 0x00ff
	what, list, found := strings.Cut(err.Error(), "; client offered: [")
	if !found {
		return err
	}
	all := suites12()
	var names []string
	var available []suite
	for digits := range strings.FieldsSeq(strings.TrimSuffix(list, "]")) {
		number, _ := strconv.ParseUint(digits, 16, 16)
		id := uint16(number)
		switch i := slices.IndexFunc(all, func(s suite) bool { return s.id == id }); {
		case i >= 0:
			names, available = append(names, all[i].name), append(available, all[i])
		case foreignNames[id] != "":
			names = append(names, foreignNames[id])
		case id != renegotiationSignal:
			names = append(names, fmt.Sprintf("0x%04X", id))
		}
	}
	// The remedy comes first, because a long text is cut off.
	return &offerError{err, what + "; " + remedyFor(available) + "; it offers " +
		strings.Join(names, ", ")}
}

// remedyFor says how to admit a client that offers some of the available suites. It names the
// client's first choice for each kind of key.
func remedyFor(offered []suite) string {
	forRSA := slices.IndexFunc(offered, func(s suite) bool { return !s.ecdsa })
	forECDSA := slices.IndexFunc(offered, func(s suite) bool { return s.ecdsa })
	const line = "the line 'ciphers DEFAULT:%s' admits it"
	switch {
	case len(offered) == 0:
		return "Unio has none of its suites, so it needs a proxy that ends TLS"
	case forECDSA < 0:
		return fmt.Sprintf(line+", with an RSA certificate", offered[forRSA].name)
	case forRSA < 0:
		return fmt.Sprintf(line+", with an ECDSA certificate", offered[forECDSA].name)
	}
	return fmt.Sprintf(line, offered[forRSA].name+":"+offered[forECDSA].name)
}

//go:build e2e

package certs

import (
	"crypto/x509"
	"encoding/asn1"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// Every suite of OpenSSL is either available or recognized as not available. Every available suite
// exists in OpenSSL, too.
func TestSuitesHaveTheirOpenSSLNames(t *testing.T) {
	t.Parallel()
	out, err := exec.Command(testenv.Program(t, "openssl", "openssl"), "ciphers", "-stdname",
		"ALL:COMPLEMENTOFALL").Output()
	if err != nil {
		t.Fatal(err)
	}
	standard := map[string]string{} // OpenSSL's name to IANA's
	for line := range strings.Lines(string(out)) {
		f := strings.Fields(line)
		standard[f[2]] = f[0]
		if _, _, err := parseCiphers("HIGH:" + f[2]); err != nil {
			t.Errorf("%s: %v", f[2], err)
		}
	}
	for _, s := range suites12() {
		want := strings.TrimSuffix(s.iana, "_OLD")
		if standard[s.name] != want {
			t.Errorf("%s is %s here, and %q for OpenSSL", s.name, want, standard[s.name])
		}
	}
}

// The expected results are those of OpenSSL if it checks only the client's certificate.
func TestRevocationIsAsInOpenSSL(t *testing.T) {
	t.Parallel()
	openssl := testenv.Program(t, "openssl", "openssl")
	r := newRevocations(t)
	middle := write(t, filepath.Join(r.dir, "middle.pem"), r.middle.pem())
	for name, c := range r.cases {
		if c.alone {
			continue
		}
		lists := write(t, filepath.Join(r.dir, "lists.pem"), c.lists...)
		for _, who := range r.all() {
			cmd := exec.Command(openssl, "verify", "-crl_check", "-CAfile", r.options.CAFile,
				"-CRLfile", lists, "-untrusted", middle,
				"-purpose", "sslclient", write(t, filepath.Join(r.dir, "leaf.pem"), who.pem()))
			out, err := cmd.CombinedOutput()
			if (err != nil) != c.refused[who] {
				t.Errorf("%s, %s: %v: %s", name, who.cert.Subject, err, out)
			}
		}
	}
}

func TestSubjectIsAsOpenSSLWritesIt(t *testing.T) {
	t.Parallel()
	openssl := testenv.Program(t, "openssl", "openssl")
	ca := authority(t, "root", nil)
	oid := func(n ...int) asn1.ObjectIdentifier { return n }
	bmp := ""
	for _, u := range utf16.Encode([]rune("Zürich")) {
		bmp += string([]byte{byte(u >> 8), byte(u)})
	}
	var everything [][]attribute
	for dotted := range shortNames {
		o, err := x509.ParseOID(dotted)
		if err != nil {
			t.Fatal(err)
		}
		var id asn1.ObjectIdentifier
		if der, err := o.MarshalBinary(); err != nil {
			t.Fatal(err)
		} else if _, err := asn1.Unmarshal(append([]byte{asn1.TagOID, byte(len(der))}, der...),
			&id); err != nil {
			t.Fatal(err)
		}
		everything = append(everything, []attribute{{id, raw(asn1.TagUTF8String, "x")}})
	}
	cn := oidCommonName
	for what, subject := range map[string][]byte{
		"order": name(t, []attribute{{oid(2, 5, 4, 6), raw(asn1.TagPrintableString, "CH")}},
			[]attribute{{oid(2, 5, 4, 10), raw(asn1.TagUTF8String, "Acme")}},
			[]attribute{{cn, raw(asn1.TagUTF8String, "device 7")}}),
		"several in one": name(t, []attribute{{cn, raw(asn1.TagUTF8String, "a")}, {
			oid(2, 5, 4, 5), raw(asn1.TagPrintableString, "12"),
		}},
			[]attribute{{oid(2, 5, 4, 11), raw(asn1.TagUTF8String, "b")}}),
		"escapes":   name(t, []attribute{{cn, raw(asn1.TagUTF8String, ` #a,b+c"d\e<f>g;h=i `)}}),
		"hash":      name(t, []attribute{{cn, raw(asn1.TagUTF8String, "#a")}}),
		"one space": name(t, []attribute{{cn, raw(asn1.TagUTF8String, " ")}}),
		"controls":  name(t, []attribute{{cn, raw(asn1.TagUTF8String, "a\x00b\x1f\x7f\n")}}),
		"unicode":   name(t, []attribute{{cn, raw(asn1.TagUTF8String, "Zürich 漢字 𝄞")}}),
		"bmp":       name(t, []attribute{{cn, raw(asn1.TagBMPString, bmp)}}),
		"latin":     name(t, []attribute{{cn, raw(asn1.TagT61String, "Z\xfcrich")}}),
		"email": name(t,
			[]attribute{{oid(1, 2, 840, 113549, 1, 9, 1), raw(asn1.TagIA5String, "a@example.org")}},
			[]attribute{{oid(0, 9, 2342, 19200300, 100, 1, 25), raw(asn1.TagIA5String, "org")}}),
		"unknown type": name(t, []attribute{{oid(1, 2, 3, 4), raw(asn1.TagUTF8String, "x")}},
			[]attribute{{cn, raw(asn1.TagUTF8String, "y")}}),
		"empty value": name(t, []attribute{{cn, raw(asn1.TagUTF8String, "")}},
			[]attribute{{oid(2, 5, 4, 11), raw(asn1.TagUTF8String, "b")}}),
		"names": name(t, everything...),
		"none":  name(t),
	} {
		device := ca.leaf(t, "x", func(c *x509.Certificate) { c.RawSubject = subject })
		cmd := exec.Command(openssl, "x509", "-noout", "-subject", "-nameopt", "RFC2253")
		cmd.Stdin = strings.NewReader(string(device.pem()))
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: openssl: %v: %s", what, err, out)
		}
		want := strings.TrimSuffix(strings.TrimPrefix(string(out), "subject="), "\n")
		if got, err := Subject(device.cert); err != nil || got != want {
			t.Errorf("%s: %v\ngot  %s\nwant %s", what, err, got, want)
		}
	}
}

func TestFingerprintIsOpenSSLs(t *testing.T) {
	t.Parallel()
	ca := authority(t, "root", nil)
	cmd := exec.Command(testenv.Program(t, "openssl", "openssl"), "x509", "-noout", "-fingerprint",
		"-sha256")
	cmd.Stdin = strings.NewReader(string(ca.pem()))
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	_, want, _ := strings.Cut(strings.TrimSpace(string(out)), "=")
	if got := Fingerprint(ca.cert); got != strings.ToLower(strings.ReplaceAll(want, ":", "")) {
		t.Errorf("fingerprint %s, want %s", got, want)
	}
}

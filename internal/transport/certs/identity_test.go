package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"testing"
)

func raw(tag int, text string) asn1.RawValue { return asn1.RawValue{Tag: tag, Bytes: []byte(text)} }

// name encodes a subject. Each argument is one RDN.
func name(t *testing.T, rdns ...[]attribute) []byte {
	t.Helper()
	var names []rdnSET
	for _, r := range rdns {
		names = append(names, r)
	}
	der, err := asn1.Marshal(names)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func TestCommonNameIsTheFirst(t *testing.T) {
	t.Parallel()
	ca := authority(t, "root", nil)
	for what, c := range map[string]struct {
		subject []byte
		want    string // "": an error
	}{
		"first": {
			name(t, []attribute{{oidCommonName, raw(asn1.TagUTF8String, "a")}},
				[]attribute{{oidCommonName, raw(asn1.TagUTF8String, "b")}}), "a",
		},
		"none": {name(t,
			[]attribute{{asn1.ObjectIdentifier{2, 5, 4, 11}, raw(asn1.TagUTF8String, "a")}}), ""},
		"empty": {name(t, []attribute{{oidCommonName, raw(asn1.TagUTF8String, "")}}), ""},
		"null":  {name(t, []attribute{{oidCommonName, raw(asn1.TagUTF8String, "admin\x00x")}}), ""},
	} {
		device := ca.leaf(t, "x", func(cert *x509.Certificate) { cert.RawSubject = c.subject })
		got, err := CommonName(device.cert)
		if got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s: %q, %v", what, got, err)
		}
	}
	if _, err := CommonName(&x509.Certificate{
		RawSubject: []byte{1}, Subject: pkix.Name{CommonName: "x"},
	}); err == nil {
		t.Error("a name that is not well-formed gave no error")
	}
}

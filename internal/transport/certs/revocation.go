package certs

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"
)

// revocation has the revocation lists of one crlfile. It never changes.
type revocation struct {
	file string
	// byIssuer has the lists whose signature was verified, by the authority that issued them.
	// issuerKey returns the keys.
	byIssuer map[string][]*revocationList
	// others has the other lists, by the name of their issuer. Their issuer is not among the loaded
	// authorities. It may be an intermediate authority whose certificate only clients have.
	others map[string][]*revocationList
}

type revocationList struct {
	list    *x509.RevocationList
	serials map[string]bool // the revoked certificates; serialKey returns the keys
}

// serialKey keeps the sign, because old certificates may have a negative number.
func serialKey(n *big.Int) string { return n.Text(16) }

// issuerKey returns a key for an authority. The name is not enough, because an authority may have
// several keys under one name.
func issuerKey(authority *x509.Certificate) string {
	return string(authority.RawSubject) + string(authority.RawSubjectPublicKeyInfo)
}

// revocation reads the lists of a crlfile.
func (l *loader) revocation(file string, authorities []*x509.Certificate) (*revocation, error) {
	content, err := l.read("crlfile", file)
	if err != nil {
		return nil, err
	}
	r := &revocation{
		file: file, byIssuer: map[string][]*revocationList{},
		others: map[string][]*revocationList{},
	}
	lists, err := revocationLists(content)
	if err != nil {
		return nil, &OptionError{"crlfile", file, err}
	}
	for _, list := range lists {
		if err := r.add(list, authorities); err != nil {
			return nil, &OptionError{"crlfile", file, err}
		}
		l.noteRevocations(file, list.list)
	}
	return r, nil
}

func revocationLists(content []byte) ([]*revocationList, error) {
	var encoded [][]byte
	for _, b := range blocks(content, "X509 CRL") {
		encoded = append(encoded, b.Bytes)
	}
	if len(encoded) == 0 && isDER(content) {
		encoded = append(encoded, content) // DER
	}
	if len(encoded) == 0 {
		return nil, fmt.Errorf(
			"no revocation list in it; want PEM, \"-----BEGIN X509 CRL-----\", or DER%s",
			hint(content))
	}
	if len(encoded) < bytes.Count(content, []byte(beginning+"X509 CRL")) {
		return nil, errors.New("a revocation list in it is damaged; want BEGIN and END on lines " +
			"of their own, and only Base64 between them")
	}
	var lists []*revocationList
	for i, der := range encoded {
		parsed, err := parseRevocationList(der)
		if err == nil {
			err = checkScope(parsed)
		}
		if err != nil {
			return nil, fmt.Errorf("revocation list %d in it cannot be used: %w", i+1, err)
		}
		list := &revocationList{
			list: parsed, serials: make(map[string]bool, len(parsed.RevokedCertificateEntries)),
		}
		for _, e := range parsed.RevokedCertificateEntries {
			list.serials[serialKey(e.SerialNumber)] = true
		}
		lists = append(lists, list)
	}
	return lists, nil
}

// parseRevocationList also parses a list of version 1, which crypto/x509 refuses. Such a list is
// one of version 2 without that number and without extensions.
func parseRevocationList(der []byte) (*x509.RevocationList, error) {
	var list struct{ Signed, Algorithm, Signature asn1.RawValue }
	_, err := asn1.Unmarshal(der, &list)
	if err != nil || bytes.HasPrefix(list.Signed.Bytes, []byte{asn1.TagInteger}) {
		return x509.ParseRevocationList(der)
	}
	signed, version2 := list.Signed.FullBytes, []byte{asn1.TagInteger, 1, 1}
	list.Signed.Bytes, list.Signed.FullBytes = append(version2, list.Signed.Bytes...), nil
	numbered, err := asn1.Marshal(list)
	if err != nil {
		return nil, err
	}
	parsed, err := x509.ParseRevocationList(numbered)
	if err != nil {
		return nil, err
	}
	parsed.Raw, parsed.RawTBSRevocationList = der, signed
	return parsed, nil
}

var (
	oidDelta        = asn1.ObjectIdentifier{2, 5, 29, 27}
	oidDistribution = asn1.ObjectIdentifier{2, 5, 29, 28}
)

// The tags of an issuing distribution point with which a list still covers all client certificates
// (RFC 5280, 5.2.5).
const (
	tagDistributionPoint = 0
	tagOnlyUserCerts     = 1
)

// checkScope refuses a list that does not cover all client certificates of its issuer: a
// certificate that is missing in such a list may be revoked all the same. It also refuses a list
// with a critical extension that it does not know, as RFC 5280, 5.2 requires.
func checkScope(list *x509.RevocationList) error {
	for _, e := range list.Extensions {
		switch {
		case e.Id.Equal(oidDelta):
			return errors.New("it is a delta list; want a complete one")
		case e.Id.Equal(oidDistribution):
			var scope []asn1.RawValue
			if _, err := asn1.Unmarshal(e.Value, &scope); err != nil {
				return fmt.Errorf("its issuing distribution point is not well-formed: %w", err)
			}
			for _, s := range scope {
				if s.Tag != tagDistributionPoint && s.Tag != tagOnlyUserCerts {
					return errors.New("it is for some reasons or kinds of certificates only, or indirect; want a complete one")
				}
			}
		case e.Critical:
			return fmt.Errorf("it has a critical extension, %v, that is not known", e.Id)
		}
	}
	return nil
}

// add stores a list under the authorities that have signed it.
func (r *revocation) add(list *revocationList, authorities []*x509.Certificate) error {
	issuer := list.list.RawIssuer
	var wrong error
	found := false
	for _, a := range authorities {
		if !bytes.Equal(a.RawSubject, issuer) {
			continue
		}
		if err := list.list.CheckSignatureFrom(a); err != nil {
			wrong = err
			continue
		}
		found = true
		r.byIssuer[issuerKey(a)] = append(r.byIssuer[issuerKey(a)], list)
	}
	if !found && wrong != nil {
		return fmt.Errorf("the revocation list of %q is not signed by that authority: %w",
			list.list.Issuer, wrong)
	}
	if !found {
		r.others[string(issuer)] = append(r.others[string(issuer)], list)
	}
	return nil
}

func (l *loader) noteRevocations(file string, list *x509.RevocationList) {
	issuer, err := distinguishedName(list.RawIssuer)
	if err != nil {
		issuer = list.Issuer.String()
	}
	info := Info{
		Use: Revocations, File: file, Subject: issuer, Issuer: issuer, NotBefore: list.ThisUpdate,
		NotAfter: list.NextUpdate,
	}
	if list.Number != nil {
		info.Serial = fmt.Sprintf("%X", list.Number)
	}
	l.infos = append(l.infos, info)
	switch {
	case !list.NextUpdate.IsZero() && l.now.After(list.NextUpdate):
		l.warn("crlfile", file,
			fmt.Sprintf("the revocation list of %q is expired since %s: without a newer one, its clients are refused",
				issuer, date(list.NextUpdate)))
	case l.now.Before(list.ThisUpdate):
		l.warn("crlfile", file, fmt.Sprintf("the revocation list of %q is not valid before %s",
			issuer, date(list.ThisUpdate)))
	}
}

// from returns the lists that an authority has issued.
func (r *revocation) from(authority *x509.Certificate) []*revocationList {
	if lists := r.byIssuer[issuerKey(authority)]; len(lists) > 0 {
		return lists
	}
	var lists []*revocationList
	for _, list := range r.others[string(authority.RawSubject)] {
		if list.list.CheckSignatureFrom(authority) == nil {
			lists = append(lists, list)
		}
	}
	return lists
}

func (l *revocationList) current(now time.Time) bool {
	return !now.Before(l.list.ThisUpdate) &&
		(l.list.NextUpdate.IsZero() || !now.After(l.list.NextUpdate))
}

// A NoListError means that no current list says whether a certificate is revoked.
type NoListError struct{ text string }

func (e *NoListError) Error() string { return e.text }

// check looks for the certificates of a verified chain in the lists. For the first one, the
// client's, there must be a current list; see the package documentation.
func (r *revocation) check(chain []*x509.Certificate, now time.Time) error {
	for i, c := range chain {
		issuer := c // if the trust anchor is the client's own certificate, it is its own issuer
		if i+1 < len(chain) {
			issuer = chain[i+1]
		} else if i > 0 {
			break // c is the trust anchor
		}
		lists := r.from(issuer)
		checked := slices.ContainsFunc(lists,
			func(l *revocationList) bool { return l.current(now) })
		for _, list := range lists {
			// Without a current list the client is refused anyway, and a revocation says more.
			if !list.current(now) && (checked || i > 0) {
				continue
			}
			if !list.serials[serialKey(c.SerialNumber)] {
				continue
			}
			where := "crlfile " + r.file
			if !checked {
				where += ", whose list is expired or not yet valid"
			}
			return fmt.Errorf("the certificate of %q, serial number %X, is revoked (%s)", c.Subject,
				c.SerialNumber, where)
		}
		switch {
		case checked || i > 0:
		case len(lists) > 0:
			return &NoListError{fmt.Sprintf(
				"the revocation list of %q is expired or not yet valid: renew crlfile %s",
				issuer.Subject, r.file)}
		default:
			return &NoListError{fmt.Sprintf(
				"crlfile %s has no revocation list of %q, which signed the client's certificate",
				r.file, issuer.Subject)}
		}
	}
	return nil
}

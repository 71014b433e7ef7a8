package registry

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// issuers is the index by which the CA of a certificate is found with one read. Its keys are the
// results of issuerKey.
const issuers = shard.Table[issuer]("issuer")

// maxCAsPerSubject is the number of CAs that may have the same subject, as in AWS. It bounds the
// signature checks for one certificate.
const maxCAsPerSubject = 10

// issuer is the stored list of the CAs that have one subject.
type issuer struct {
	// CAs has the sorted ids of the CAs.
	CAs []string `json:"cas"`
}

// issuerOps keep the index of issuers in step with the CAs.
type issuerOps struct {
	// changeIssuer adds a CA to the list for a subject, or removes it.
	changeIssuer shard.Change[listChange]
	// indexCA updates the index after a CA was created or deleted. Its argument is the key in the
	// index.
	indexCA shard.FollowUp[string]
}

// issuerKey returns the key in the index for a distinguished name in DER.
func issuerKey(name []byte) string {
	sum := sha256.Sum256(name)
	return hex.EncodeToString(sum[:])
}

func (r *caService) registerIssuerOps() {
	r.changeIssuer = shard.NewChange(r.shards, "link-ca", func(tx *shard.Tx, in listChange) error {
		entry := cmp.Or(issuers.Get(tx), new(issuer))
		err := in.apply(&entry.CAs, maxCAsPerSubject, "CA certificates with the same subject")
		if len(entry.CAs) == 0 {
			entry = nil
		}
		issuers.Put(tx, entry)
		return err
	})
	r.indexCA = shard.NewFollowUp(r.shards, "index-ca", r.mirrorCA)
}

// scheduleIndexing has the index updated after the commit of a transaction on a CA.
func (r *caService) scheduleIndexing(tx *shard.Tx, ca *CA) error {
	cert, err := ParseCertificate(ca.PEM)
	if err != nil {
		return err
	}
	r.indexCA.Add(tx, issuerKey(cert.RawSubject))
	return nil
}

// mirrorCA adds a CA to the index if it exists, and otherwise removes it. It repeats that until the
// CA has not come or gone meanwhile. A CA that the index has no space for is deleted.
func (r *caService) mirrorCA(c iot.Call, id, key string) error {
	for copied := (listChange{}); ; {
		ca, err := cas.Read(r.shards, c, id)
		if err != nil {
			return err
		}
		current := listChange{Name: id, Add: ca != nil}
		if current == copied {
			return nil
		}
		err = r.changeIssuer.Do(c, key, current)
		if iot.Is(err, iot.LimitExceeded) {
			if undoErr := r.deleteCA.Do(c, id, true); undoErr != nil {
				return undoErr
			}
		}
		if err != nil {
			return err
		}
		copied = current
	}
}

// An Issuer is a registered CA with its id and its parsed certificate.
type Issuer struct {
	*CA
	// ID is the id of the CA's certificate.
	ID string
	// Certificate is the CA's certificate.
	Certificate *x509.Certificate
}

// IssuersOf returns the registered CAs that have signed a certificate. There are several if a CA
// was renewed with the same key. A certificate of an unknown issuer costs one read.
func (r *caService) IssuersOf(c iot.Call, cert *x509.Certificate) ([]Issuer, error) {
	entry, err := issuers.Read(r.shards, c, issuerKey(cert.RawIssuer))
	if err != nil || entry == nil {
		return nil, err
	}
	candidates, err := cas.ReadAll(r.shards, c, entry.CAs...)
	if err != nil {
		return nil, err
	}
	var signers []Issuer
	for i, ca := range candidates {
		if ca == nil {
			continue
		}
		parsed, err := ParseCertificate(ca.PEM)
		if err != nil {
			return nil, err
		}
		if cert.CheckSignatureFrom(parsed) == nil {
			signers = append(signers, Issuer{CA: ca, ID: entry.CAs[i], Certificate: parsed})
		}
	}
	return signers, nil
}

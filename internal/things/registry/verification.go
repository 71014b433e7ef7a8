package registry

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/hex"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// registrationCodes has one record, under the key registrationCodeKey.
const registrationCodes = shard.Table[registrationCode]("registration-code")

const registrationCodeKey = "code"

// badRegistrationCode is the kind of error for a verification certificate with another name.
const badRegistrationCode iot.Kind = "RegistrationCodeValidation"

// registrationCode is the stored text that a CA must sign, as the common name of a verification
// certificate, to prove that the user has its private key.
type registrationCode struct {
	// Code has 64 random hexadecimal digits.
	Code string `json:"code"`
}

// verificationOps are the transactions on the registration code.
type verificationOps struct {
	// ensureCode returns the code, and creates it if there is none.
	ensureCode *shard.Op[struct{}, string]
	// deleteCode deletes the code.
	deleteCode shard.Change[struct{}]
}

func (r *caService) registerVerificationOps() {
	r.ensureCode = shard.NewOp(r.shards, "ensure-registration-code",
		func(tx *shard.Tx, _ struct{}) (string, error) {
			stored := registrationCodes.Get(tx)
			if stored == nil {
				var random [32]byte
				// Read never fails.
				_, _ = rand.Read(random[:])
				stored = &registrationCode{Code: hex.EncodeToString(random[:])}
				registrationCodes.Put(tx, stored)
			}
			return stored.Code, nil
		})
	r.deleteCode = shard.NewChange(r.shards, "delete-registration-code",
		func(tx *shard.Tx, _ struct{}) error {
			registrationCodes.Put(tx, nil)
			return nil
		})
}

// GetRegistrationCode returns the common name for verification certificates. It stays the same
// until it is deleted.
func (r *caService) GetRegistrationCode(c iot.Call, _ *struct{}) (iot.Object, error) {
	code, err := r.ensureCode.Do(c, registrationCodeKey, struct{}{})
	return iot.Object{"registrationCode": code}, err
}

// DeleteRegistrationCode invalidates the code. It also succeeds if there is none.
func (r *caService) DeleteRegistrationCode(c iot.Call, _ *struct{}) (iot.Object, error) {
	return nil, r.deleteCode.Do(c, registrationCodeKey, struct{}{})
}

// checkVerification returns an error unless a request has the proof that its mode needs.
func (r *caService) checkVerification(c iot.Call, ca *x509.Certificate, in *NewCA) error {
	switch {
	case in.Mode == modeSNIOnly && in.Verification == "":
		return nil
	case in.Mode == modeSNIOnly:
		return iot.InvalidRequest.Errorf("expected no verificationCertificate in the mode SNI_ONLY")
	case in.Verification == "":
		return iot.InvalidRequest.Errorf(
			"expected a verificationCertificate, or the certificateMode SNI_ONLY")
	}
	proof, err := ParseCertificate(in.Verification)
	if err != nil {
		return err
	}
	if err := proof.CheckSignatureFrom(ca); err != nil {
		return iot.BadCertificate.Errorf("the CA has not signed verificationCertificate: %v", err)
	}
	stored, err := registrationCodes.Read(r.shards, c, registrationCodeKey)
	if err != nil {
		return err
	}
	if stored == nil || stored.Code != proof.Subject.CommonName {
		return badRegistrationCode.Errorf("verificationCertificate: expected the result of "+
			"GetRegistrationCode as the common name, not %.80q", proof.Subject.CommonName)
	}
	return nil
}

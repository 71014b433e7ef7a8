// Package tpm signs with private keys that only a TPM 2.0 can use. Their files are what
// tpm2-openssl and tpm2-tss-engine write.
//
// A [Key] needs the TPM only while it signs, and connects anew each time. So a TPM may be absent at
// the start, or restart, and other programs can share it. An operation runs in a goroutine of its
// own, one at a time for each Key. If its caller gives up, it still runs to its end, because a TPM
// without a resource manager would otherwise keep the loaded objects, and run out of room.
package tpm

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"

	keyfile "github.com/foxboron/go-tpm-keyfiles"
	"github.com/google/go-tpm/tpm2"
)

// BlockType is the type of the PEM block with a key.
const BlockType = "TSS2 PRIVATE KEY"

// Key is a crypto.Signer whose private key is in a TPM. Several goroutines may use it.
type Key struct {
	der    []byte
	file   *keyfile.TPMKey
	public crypto.PublicKey
	name   tpm2.TPM2BName
	device device
	queue  *queue
	// saved is the loaded key in a form that the TPM takes back quickly, until it restarts. Only
	// the operation that has its turn uses it.
	saved *tpm2.TPMSContext
}

// Parse reads the content of a PEM block. It does not use the TPM.
func Parse(der []byte) (*Key, error) {
	file, err := keyfile.Parse(der)
	if err != nil {
		return nil, fmt.Errorf("the key of the TPM cannot be read: %w", err)
	}
	area, err := file.Pubkey.Contents()
	if err != nil {
		return nil, fmt.Errorf("the key of the TPM cannot be read: %w", err)
	}
	attributes := area.ObjectAttributes
	switch {
	case !file.Keytype.Equal(keyfile.OIDLoadableKey) || !attributes.SignEncrypt ||
		attributes.Restricted:
		return nil, errors.New("the key of the TPM is not for TLS; want a loadable signing key, " +
			"as \"openssl genpkey -provider tpm2\" makes it")
	case !file.EmptyAuth:
		return nil, errors.New("the key of the TPM has a password, and there is nobody to ask " +
			"for it; want a key without user-auth")
	case !attributes.UserWithAuth:
		return nil, errors.New("the key of the TPM has a policy; want a key without one")
	}
	public, err := tpm2.Pub(*area)
	if err != nil {
		return nil, fmt.Errorf("the key of the TPM cannot be used: %w; want RSA or ECDSA", err)
	}
	name, err := tpm2.ObjectName(area)
	if err != nil {
		return nil, fmt.Errorf("the key of the TPM cannot be read: %w", err)
	}
	d, err := deviceFromEnvironment()
	if err != nil {
		return nil, err
	}
	return &Key{
		der: der, file: file, public: public, name: *name, device: d, queue: newQueue(),
	}, nil
}

// Public implements crypto.Signer.
func (k *Key) Public() crypto.PublicKey { return k.public }

// IsSame reports whether two keys were read from the same content.
func (k *Key) IsSame(other *Key) bool { return bytes.Equal(k.der, other.der) }

// Schemes returns the signatures to offer in a handshake. Many TPMs have no hash but SHA-256, so a
// peer must not choose a longer one unless the curve needs it.
func (k *Key) Schemes() []tls.SignatureScheme {
	public, isECDSA := k.public.(*ecdsa.PublicKey)
	switch {
	case !isECDSA:
		return []tls.SignatureScheme{tls.PSSWithSHA256, tls.PKCS1WithSHA256}
	case public.Curve == elliptic.P384():
		return []tls.SignatureScheme{tls.ECDSAWithP384AndSHA384}
	case public.Curve == elliptic.P521():
		return []tls.SignatureScheme{tls.ECDSAWithP521AndSHA512}
	}
	return []tls.SignatureScheme{tls.ECDSAWithP256AndSHA256}
}

// Sign implements crypto.Signer. It waits for at most five seconds.
func (k *Key) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	digest = bytes.Clone(digest) // The operation may outlast this call.
	signature, err := k.queue.run(func() ([]byte, error) { return k.signNow(digest, opts) })
	return signature, k.describe(err)
}

// Check returns why the TPM fails, or is slow. It does not wait: while there are no handshakes,
// repeated calls try the key in the background, and so notice a failure and its end.
func (k *Key) Check() error {
	return k.describe(k.queue.check(func() ([]byte, error) {
		var opts crypto.SignerOpts = crypto.SHA256
		if _, isRSA := k.public.(*rsa.PublicKey); isRSA {
			opts = &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash, Hash: crypto.SHA256}
		}
		return k.signNow(make([]byte, sha256.Size), opts)
	}))
}

// describe names the TPM in an error. It keeps only the text, so that the end of the connection to
// the TPM is not taken for that of the peer.
func (k *Key) describe(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the TPM at %s: %s", k.device.path, err.Error())
}

// signNow connects to the TPM, and has it sign. The caller has its turn.
func (k *Key) signNow(digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	conn, err := k.device.open()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	handle, err := k.load(conn)
	if err != nil {
		return nil, err
	}
	defer keyfile.FlushHandle(conn, handle)
	hash := map[crypto.Hash]tpm2.TPMAlgID{
		crypto.SHA256: tpm2.TPMAlgSHA256, crypto.SHA384: tpm2.TPMAlgSHA384,
		crypto.SHA512: tpm2.TPMAlgSHA512,
	}[opts.HashFunc()]
	algorithm := k.file.KeyAlgo()
	pss, isPSS := opts.(*rsa.PSSOptions)
	if isPSS {
		algorithm = tpm2.TPMAlgRSAPSS
	}
	signed, err := keyfile.TPMSign(conn, handle, digest, hash, k.file.KeySize(), algorithm)
	if err != nil {
		return nil, err
	}
	signature, err := keyfile.EncodeSignatureASN1(signed)
	if err != nil {
		return nil, err
	}
	// Some TPMs choose a longer salt than TLS allows. Only the peer would notice that.
	if public, isRSA := k.public.(*rsa.PublicKey); isRSA && isPSS &&
		rsa.VerifyPSS(public, opts.HashFunc(), digest, signature, pss) != nil {
		return nil, errors.New("its RSA-PSS signatures are not valid for TLS; use a P-256 key")
	}
	return signature, nil
}

// load puts the key into the TPM. The caller must flush the handle.
func (k *Key) load(conn connection) (handle tpm2.AuthHandle, err error) {
	handle = tpm2.AuthHandle{Name: k.name, Auth: tpm2.PasswordAuth(nil)}
	if k.saved != nil {
		if restored, err := (tpm2.ContextLoad{Context: *k.saved}).Execute(conn); err == nil {
			handle.Handle = restored.LoadedHandle
			return handle, nil
		}
		k.saved = nil // The TPM has restarted.
	}
	handle.Handle, err = k.loadBelowParent(conn)
	if err != nil {
		return handle, err
	}
	// After an error, the next signature only takes longer.
	if saved, err := (tpm2.ContextSave{SaveHandle: handle.Handle}).Execute(conn); err == nil {
		k.saved = &saved.Context
	}
	return handle, nil
}

// loadBelowParent is slow, because the TPM derives the parent anew unless that is persistent.
func (k *Key) loadBelowParent(conn connection) (tpm2.TPMHandle, error) {
	parent, err := keyfile.GetParentHandle(keyfile.NewTPMSession(conn), k.file.Parent, nil)
	if err != nil {
		return 0, fmt.Errorf("the parent of the key, %#x: %w", uint32(k.file.Parent), err)
	}
	if !keyfile.IsMSO(k.file.Parent, keyfile.TPM_HT_PERSISTENT) {
		defer keyfile.FlushHandle(conn, parent)
	}
	loaded, err := tpm2.Load{
		ParentHandle: *parent, InPrivate: k.file.Privkey, InPublic: k.file.Pubkey,
	}.Execute(conn)
	if errors.Is(err, tpm2.TPMRCIntegrity) {
		return 0, errors.New("the key was made by another TPM, or this one has been cleared")
	}
	if err != nil {
		return 0, fmt.Errorf("load the key: %w", err)
	}
	return loaded.ObjectHandle, nil
}

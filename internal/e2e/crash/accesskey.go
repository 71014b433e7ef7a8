package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/uniomq/unio/internal/lib/keyring"
)

// accessKey is a key for AWS's API. The first machine creates it before the others join. It is used
// only at the end of the run, because a request would make a machine fetch what decrypts it.
type accessKey struct {
	ID, Secret string
	sealedWith string // the key in flow.key that has encrypted the secret
}

func (m *member) keyFile() string { return filepath.Join(m.data(), "flow.key") }

func (f *fleet) createAccessKey() error {
	f.accessKey = new(accessKey)
	request := map[string]any{"name": "chaos", "admin": true}
	err := retry(func() error {
		return f.ask(http.MethodPost, "/thing-keys", request, f.accessKey)
	})
	if err != nil {
		return fmt.Errorf("create an access key: %w", err)
	}
	keys, err := keyring.Read(f.all[0].keyFile())
	if len(keys) == 0 {
		return errors.Join(errors.New("the secret of the access key is not encrypted"), err)
	}
	f.accessKey.sealedWith = keys[0]
	return nil
}

// checkKeyFiles returns an error if the access key would be lost with all machines but one.
func (f *fleet) checkKeyFiles() error {
	for _, m := range f.members() {
		keys, err := keyring.Read(m.keyFile())
		if err != nil {
			return err
		}
		if !slices.Contains(keys, f.accessKey.sealedWith) {
			return fmt.Errorf("machine %d cannot decrypt the access key: its key is %s",
				m.place, lost)
		}
		f.r.count(&f.r.checks)
	}
	return nil
}

// useAccessKey sends a signed request to each machine.
func (f *fleet) useAccessKey() {
	for _, m := range f.members() {
		if err := retry(func() error { return f.listThings(m) }); err != nil {
			f.r.fault("the access key is %s at machine %d: %v", lost, m.place, err)
		}
		f.r.count(&f.r.checks)
	}
}

// listThings signs with the right time, and then with each machine's clock, because the cluster's
// time is wrong if most clocks are.
func (f *fleet) listThings(at *member) error {
	err := f.accessKey.listThings(at, 0)
	for _, m := range f.members() {
		if err != nil && m.clockOffset != 0 {
			err = f.accessKey.listThings(at, m.clockOffset)
		}
	}
	return err
}

func (k *accessKey) listThings(m *member, clockOffset time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	url := fmt.Sprint("http://", m.ip(), ":", m.awsPort, "/things")
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	key := aws.Credentials{AccessKeyID: k.ID, SecretAccessKey: k.Secret}
	emptyBody, now := fmt.Sprintf("%x", sha256.Sum256(nil)), time.Now().Add(clockOffset)
	if err := v4.NewSigner().SignHTTP(ctx, key, r, emptyBody, "iot", "any", now); err != nil {
		return err
	}
	answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", answer.Status, body)
	}
	return err
}

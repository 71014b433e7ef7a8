package integration_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/newdevice"
	"github.com/uniomq/unio/internal/cli/cert"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/mqtt"
)

// authority is a folder of "unio cert" with the certificate of a server.
type authority struct {
	*pki.Pair
	dir string
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	dir := t.TempDir()
	if err := cert.IssueServer(dir, "server", []string{"127.0.0.1"}); err != nil {
		t.Fatal(err)
	}
	ca, err := pki.Parse(testenv.ReadFile(t, dir+"/ca.crt"), testenv.ReadFile(t, dir+"/ca.key"))
	if err != nil {
		t.Fatal(err)
	}
	return &authority{ca, dir}
}

// listener returns the address and the lines of a listener that takes names from certificates.
func (a *authority) listener(t *testing.T) (address string, lines []string) {
	t.Helper()
	port := testenv.FreePort(t)
	return fmt.Sprint("127.0.0.1:", port), []string{
		fmt.Sprintf("listener %d 127.0.0.1", port), "certfile " + a.dir + "/server.crt",
		"keyfile " + a.dir + "/server.key", "cafile " + a.dir + "/ca.crt",
		"require_certificate true", "use_identity_as_username true",
	}
}

// sign returns the certificate of a client again, signed by this CA.
func (a *authority) sign(t *testing.T, old *pki.Pair, keepsKey bool) *pki.Pair {
	t.Helper()
	template, key := *old.Cert, old.Key
	template.SerialNumber = nil
	if !keepsKey {
		template.PublicKey, key = nil, nil
	}
	next, err := pki.Issue(&template, key, a.Pair)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func (a *authority) writeList(t *testing.T, end time.Time, revoked ...*pki.Pair) {
	t.Helper()
	list := &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: end.Add(-2 * time.Hour), NextUpdate: end,
	}
	for _, p := range revoked {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
			x509.RevocationListEntry{SerialNumber: p.Cert.SerialNumber, RevocationTime: end})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, a.Cert, a.Key)
	if err != nil {
		t.Fatal(err)
	}
	testenv.WriteFile(t, a.dir+"/crl",
		string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})))
}

func (s *site) addWithCertificate(name string) *pki.Pair {
	s.Helper()
	d, err := s.try(newdevice.NewDevice{Name: name, Cert: true})
	s.check(err)
	pair, err := pki.Parse([]byte(d.Certificate), []byte(d.Key))
	s.check(err)
	return pair
}

// show connects with a certificate, and returns an error unless the broker accepts it.
func (s *site) show(address string, p *pki.Pair, connect mqtt.Connect) (*servertest.Client, error) {
	shown := tls.Certificate{Certificate: [][]byte{p.Cert.Raw}, PrivateKey: p.Key}
	conn, err := tls.Dial("tcp", address, &tls.Config{
		InsecureSkipVerify: true, // These tests are about the client's certificate.
		Certificates:       []tls.Certificate{shown},
	})
	if err != nil {
		return nil, err
	}
	c := servertest.NewClient(s.T, conn, mqtt.V5)
	connack, err := c.TryConnect(connect)
	if err == nil && connack.Reason != mqtt.Success {
		err = connack.Reason
	}
	return c, err
}

// expectCertificate connects with the certificate's name as the client id.
func (s *site) expectCertificate(address string, p *pki.Pair, isAccepted bool) *servertest.Client {
	s.Helper()
	c, err := s.show(address, p, as(nil, p.Cert.Subject.CommonName, true))
	if (err == nil) != isAccepted {
		s.Fatalf("the certificate of %s gets %v", p.Cert.Subject, err)
	}
	return c
}

func (s *site) restart() *site {
	s.Helper()
	s.check(s.Shutdown(s.Context()))
	return run(s.T, s.config)
}

func TestADeviceWithACertificateHasItsOwnTopicsNameAndClientID(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	address, lines := ca.listener(t)
	s := start(t, append(lines, "acl_file "+testenv.WriteFile(t, ca.dir+"/acl", ""))...)
	kitchen, lock := s.addWithCertificate("kitchen"), s.addWithCertificate("lock")
	s.expectRights(s.expectCertificate(address, kitchen, true),
		map[string]bool{"kitchen/state": true, "lock/set": false})
	if _, err := s.show(address, lock, as(nil, "kitchen", true)); err == nil {
		t.Error("a device gets the client id of another one")
	}
	s.expectLogin("kitchen", "unchecked", mqtt.NotAuthorized)
	s.expectLogin("legacy", "unchecked", mqtt.Success)
	s.expectCertificate(address, ca.sign(t, kitchen, false), false)
	s.expectCertificate(address, ca.sign(t, kitchen, true), true)
	s.expectError("kitchen", "exists in the console")

	var users struct{ Items []api.FileUser }
	s.check(s.Admin.Do(t.Context(), "GET", "/users", nil, nil, &users))
	if got := fmt.Sprint(users.Items); got != "[{kitchen (console)} {lock (console)}]" {
		t.Errorf("the users are %s", got)
	}
	var shown api.ClientDetail
	s.check(s.Admin.Do(t.Context(), "GET", "/client", url.Values{"id": {"kitchen"}}, nil, &shown))
	if shown.CertificateIssuer != certs.Issuer(kitchen.Cert) ||
		!shown.CertificateExpires.Equal(ca.Cert.NotAfter) {
		t.Errorf("the client is %+v", shown.Client)
	}
}

func TestARemovedCertificateStaysRefusedWhenItsNameIsUsedAgain(t *testing.T) {
	t.Parallel()
	for _, hasFile := range []bool{false, true} {
		ca := newAuthority(t)
		address, lines := ca.listener(t)
		// This listener takes no names from certificates, so their clients would be anonymous.
		nameless, moreLines := ca.listener(t)
		lines = append(lines, moreLines[:len(moreLines)-1]...)
		if hasFile {
			lines = append(lines, "password_file "+testenv.WriteFile(t, ca.dir+"/passwords", ""))
		}
		s := start(t, lines...)
		stolen := s.addWithCertificate("kitchen")
		s.expectCertificate(nameless, stolen, false)
		c := s.expectCertificate(address, stolen, true)
		s.deleteUser("(console)", "kitchen")
		servertest.Expect[*mqtt.Disconnect](c)
		s = s.restart()
		s.expectCertificate(address, stolen, false)
		s.expectCertificate(nameless, stolen, false)

		s.add("kitchen")
		s.expectCertificate(address, stolen, false)
		s.deleteUser("(console)", "kitchen")
		next := s.addWithCertificate("kitchen")
		s.expectCertificate(address, stolen, false)
		c = s.expectCertificate(address, next, true)

		s.check(s.setUser("(console)", "kitchen"))
		servertest.Expect[*mqtt.Disconnect](c)
		s.expectLogin("kitchen", "secret", mqtt.Success)
	}
}

func TestACertificateNeedsAListenerAndTheKeyOfItsCA(t *testing.T) {
	t.Parallel()
	expect := func(s *site, want string) {
		t.Helper()
		_, err := s.try(newdevice.NewDevice{Name: "kitchen", Cert: true})
		if err == nil || !strings.Contains(err.Error(), want) || s.rules() != "" {
			t.Errorf("got %v, and the rules %q", err, s.rules())
		}
	}
	expect(startWithTLS(t), "use_identity_as_username true")
	ca := newAuthority(t)
	_, lines := ca.listener(t)
	s := start(t, lines...)
	testenv.WriteFile(t, ca.dir+"/ca.key", string(testenv.ReadFile(t, ca.dir+"/server.key")))
	expect(s, "expected the unencrypted key of a CA")
	s.check(os.Remove(ca.dir + "/ca.key"))
	expect(s, "expects in "+ca.dir+"/ca.key")
}

func TestEachSnippetHasTheCertificateInsteadOfAPassword(t *testing.T) {
	t.Parallel()
	_, lines := newAuthority(t).listener(t)
	s := start(t, lines...)
	d, err := s.try(newdevice.NewDevice{Name: "kitchen", Cert: true})
	if err != nil || len(d.Endpoints) != 1 || len(d.Endpoints[0].Snippets) != 5 {
		t.Fatalf("got %+v, %v", d, err)
	}
	for _, snippet := range d.Endpoints[0].Snippets {
		text := snippet.Text
		hasKey := strings.Contains(text, "PRIVATE KEY") || strings.Contains(text, `"kitchen.key"`)
		if !hasKey || strings.Contains(text, "@") || strings.Contains(text, "password") ||
			snippet.Kind == "node-red" && !json.Valid([]byte(text)) {
			t.Errorf("%s:\n%s", snippet.Kind, text)
		}
	}
}

func TestARevocationDisconnectsAClientAndAnExpiredListDoesNot(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	ca.writeList(t, time.Now().Add(time.Hour))
	address, lines := ca.listener(t)
	s := start(t, append(lines, "crlfile "+ca.dir+"/crl")...)
	first, second := s.addWithCertificate("first"), s.addWithCertificate("second")
	firstClient := s.expectCertificate(address, first, true)
	secondClient := s.expectCertificate(address, second, true)
	bystander := s.expectCertificate(address, s.addWithCertificate("bystander"), true)

	ca.writeList(t, time.Now().Add(-time.Hour), first)
	s.check(s.Reload(s.config.Parse(t)))
	if got := servertest.Expect[*mqtt.Disconnect](firstClient); got.Reason != mqtt.NotAuthorized {
		t.Errorf("got %v", got.Reason)
	}
	ca.writeList(t, time.Now().Add(time.Hour), first, second) // The broker watches the file.
	servertest.Expect[*mqtt.Disconnect](secondClient)
	bystander.Ping()
}

func TestACAFileThatIsCutOffLocksNobodyOut(t *testing.T) {
	t.Parallel()
	ca, other := newAuthority(t), newAuthority(t)
	address, lines := ca.listener(t)
	s := start(t, lines...)
	pair := s.addWithCertificate("kitchen")
	connected := s.expectCertificate(address, pair, true)
	own := ca.CertPEM()
	testenv.WriteFile(t, ca.dir+"/ca.crt", string(other.CertPEM())+string(own[:len(own)-100]))
	s.check(s.Reload(s.config.Parse(t)))
	var problems struct{ Items []struct{ Text string } }
	s.check(s.Admin.Do(t.Context(), "GET", "/problems", nil, nil, &problems))
	if !strings.Contains(fmt.Sprint(problems), "TLS files") {
		t.Errorf("the problems are %v", problems)
	}
	connected.Ping()
	connected = s.expectCertificate(address, pair, true)

	testenv.WriteFile(t, ca.dir+"/ca.crt", string(other.CertPEM()))
	s.check(s.Reload(s.config.Parse(t)))
	servertest.Expect[*mqtt.Disconnect](connected)
}

func TestACertificateInUseIsReplacedOnlyByForce(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	address, lines := ca.listener(t)
	s := start(t, lines...)
	template := *s.addWithCertificate("model").Cert
	template.Subject.CommonName, template.RawSubject = "live", nil
	s.expectCertificate(address, ca.sign(t, &pki.Pair{Cert: &template}, false), true)
	request := newdevice.NewDevice{Name: "live", Cert: true}
	if _, err := s.try(request); err == nil || !strings.Contains(err.Error(), "locked out") {
		t.Errorf("got %v", err)
	}
	request.Force = true
	_, err := s.try(request)
	s.check(err)
}

func hasEnded(err error) bool { return err != nil && !errors.Is(err, os.ErrDeadlineExceeded) }

func TestInAClusterTheClientsOfARemovedCAAreDisconnectedWhereverTheirSessionsAre(t *testing.T) {
	t.Parallel()
	ca, old := newAuthority(t), newAuthority(t)
	testenv.WriteFile(t, ca.dir+"/ca.crt", string(old.CertPEM())+string(ca.CertPEM()))
	var addresses []string
	nodes := startClusterWith(t, func() []string {
		address, lines := ca.listener(t)
		addresses = append(addresses, address)
		return lines
	})
	s := nodes[0]
	enter := func(p *pki.Pair, id string) (c *servertest.Client) {
		testenv.Eventually(t, func() (err error) {
			c, err = s.show(addresses[0], p, as(nil, id, false))
			return err
		})
		return c
	}
	kitchen := s.addWithCertificate("kitchen")
	var ofOld []*servertest.Client
	for i := range 9 {
		ofOld = append(ofOld, enter(old.sign(t, kitchen, true), fmt.Sprint("old", i)))
	}
	testenv.WriteFile(t, ca.dir+"/ca.crt", string(ca.CertPEM()))
	for _, c := range ofOld {
		packet, err := c.TryReceive()
		if _, isDisconnect := packet.(*mqtt.Disconnect); !isDisconnect && !hasEnded(err) {
			t.Fatalf("got %v, %v", packet, err)
		}
	}

	c := enter(kitchen, "kitchen")
	nodes[1].deleteUser("(console)", "kitchen")
	servertest.Expect[*mqtt.Disconnect](c)
}

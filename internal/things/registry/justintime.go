package registry

import (
	"crypto/x509"
	"maps"
	"strconv"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/internal/transport/certs"
)

// An Applicant is the certificate of a connecting device that is not registered or is pending, and
// whose CA lets it register just in time.
type Applicant struct {
	// ID is the id of the certificate.
	ID string
	// Certificate is the device's certificate.
	Certificate *x509.Certificate
	// Issuer is the CA that has signed the certificate.
	Issuer Issuer
	// isPending is true if the certificate has been registered before.
	isPending bool
}

// applicantService registers certificates when their devices connect.
type applicantService struct {
	*environment
	cas        *caService
	principals *principalService

	// Provision applies the template of an applicant's CA, and returns the status that it gives the
	// certificate. The provisioning service sets it.
	Provision func(iot.Call, *Applicant) (status string, _ error)
	// registerPending stores a certificate unless it exists, and publishes the event if it is
	// pending. It returns the stored record.
	registerPending *shard.Op[*Principal, *Principal]
	// settlePending gives a pending certificate a status, and returns its record. It does not undo
	// what an operator has decided meanwhile.
	settlePending *shard.Op[string, *Principal]
	// registrationRates limits how fast the devices of each CA are registered.
	registrationRates registrationRates
}

func (r *applicantService) registerJustInTimeOps() {
	r.registerPending = shard.NewOp(r.shards, "register-pending", r.putPending)
	r.settlePending = shard.NewOp(r.shards, "settle-pending",
		func(tx *shard.Tx, status string) (*Principal, error) {
			p := Principals.Get(tx)
			if p != nil && p.Status == Pending {
				p.Status = status
				Principals.Put(tx, p)
			}
			return p, nil
		})
}

// putPending is the function of the Op registerPending.
func (r *applicantService) putPending(tx *shard.Tx, applicant *Principal) (*Principal, error) {
	p := Principals.Get(tx)
	if p == nil {
		p = applicant
		if err := r.principals.putPrincipal(tx, p); err != nil {
			return nil, err
		}
	}
	if p.Status == Pending {
		tx.PublishJSON("$aws/events/certificates/registered/"+applicant.CA, iot.Object{
			"certificateId": tx.Key[len(Certificate):], "caCertificateId": applicant.CA,
			"timestamp": tx.Now.UnixMilli(), "certificateStatus": Pending,
			"awsAccountId":                     "000000000000",
			"certificateRegistrationTimestamp": strconv.FormatInt(p.Created*1000, 10),
		})
	}
	return p, nil
}

// FindApplicant returns nil unless a client's certificate may be registered just in time. It
// changes nothing. record is the certificate's record, or nil if it has none. der is the
// certificate itself, which only matters then.
func (r *applicantService) FindApplicant(
	c iot.Call, record *Principal, der []byte,
) (*Applicant, error) {
	if record != nil {
		if record.Status != Pending || record.CA == "" {
			return nil, nil
		}
		der = decodePEM(record.PEM)
	}
	if der == nil || len(der) > maxPEM {
		return nil, nil
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil || !isValidNow(cert) {
		return nil, nil //nolint:nilerr // Such a certificate is left to the other logins.
	}
	signers, err := r.cas.IssuersOf(c, cert)
	if err != nil {
		return nil, err
	}
	for _, signer := range signers {
		if signer.Status == Active && signer.AutoRegistration && isValidNow(signer.Certificate) {
			return &Applicant{
				ID: certs.Fingerprint(cert), Certificate: cert, Issuer: signer,
				isPending: record != nil,
			}, nil
		}
	}
	return nil, nil
}

func isValidNow(cert *x509.Certificate) bool {
	now := clock.Now()
	return !now.Before(cert.NotBefore) && !now.After(cert.NotAfter)
}

// RegisterApplicant registers a certificate as pending, and applies its CA's template if there is
// one. It returns the certificate's record, or nil if it has been deleted meanwhile.
func (r *applicantService) RegisterApplicant(c iot.Call, a *Applicant) (*Principal, error) {
	if !r.registrationRates.allow(rateKey{c.Tenant, a.Issuer.ID, a.isPending}) {
		return nil, iot.Throttling.Errorf("more than %d devices of the CA connect in a second",
			registrationsPerSecond)
	}
	end, err := r.shards.BeginRequest(c)
	if err != nil {
		return nil, err
	}
	defer end()
	key := Certificate + a.ID
	p, err := r.registerPending.Do(c, key, &Principal{
		Status: Pending, PEM: encodePEM("CERTIFICATE", a.Certificate.Raw), CA: a.Issuer.ID,
		SNIOnly: a.Issuer.SNIOnly,
	})
	config := a.Issuer.Config
	if err != nil || p.Status != Pending || config.TemplateBody+config.TemplateName == "" {
		return p, err
	}
	status, err := r.Provision(c, a)
	if err != nil {
		return nil, err
	}
	return r.settlePending.Do(c, key, status)
}

const (
	// registrationsPerSecond is how many devices of one CA a node registers in the long run.
	registrationsPerSecond = 10
	// registrationBurst is how many it registers at once after a pause.
	registrationBurst = 100
	// refillTime is the time after which an unused limiter is as good as a new one.
	refillTime = registrationBurst / registrationsPerSecond * time.Second
)

// rateKey identifies a limiter.
type rateKey struct {
	// tenant is the tenant of the CA, or empty.
	tenant string
	// ca is the id of the CA.
	ca string
	// isPending separates the devices that try again, so that they cannot keep new ones out.
	isPending bool
}

// registrationRates has a rate limiter for each CA whose devices have registered lately.
type registrationRates struct {
	// mu guards the fields below.
	mu sync.Mutex
	// limiters has the limiters that may not be full.
	limiters map[rateKey]*rate.Limiter
	// lastSweep is when the full limiters were last removed.
	lastSweep time.Time
}

// allow reports whether another device may be registered now, and counts it if so.
func (r *registrationRates) allow(key rateKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.lastSweep) > refillTime {
		r.lastSweep = time.Now()
		maps.DeleteFunc(r.limiters,
			func(_ rateKey, l *rate.Limiter) bool { return l.Tokens() >= registrationBurst })
	}
	if r.limiters == nil {
		r.limiters = make(map[rateKey]*rate.Limiter)
	}
	if r.limiters[key] == nil {
		r.limiters[key] = rate.NewLimiter(registrationsPerSecond, registrationBurst)
	}
	return r.limiters[key].Allow()
}

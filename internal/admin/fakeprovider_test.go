package admin_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
)

// identityProvider is a fake one. It lets everybody in without a question. Tests change what it
// says about the user.
type identityProvider struct {
	t      *testing.T
	url    string
	server *httptest.Server

	mu       sync.Mutex // guards the fields below
	claims   object     // for the token; they replace the usual ones
	info     object     // for the answer about the user
	key      *ecdsa.PrivateKey
	keyID    string
	oddKeys  bool                  // the JWKS has an invalid key, and a thumbprint that is not one
	codes    map[string]url.Values // the request for each code that was not used yet
	requests map[string]int        // by path
	down     bool
	renews   bool // gives out refresh tokens, and tokens that have expired already
	revoked  bool // takes no refresh token
}

func newIdentityProvider(t *testing.T) *identityProvider {
	t.Helper()
	p := &identityProvider{
		t: t, claims: object{}, info: object{}, codes: map[string]url.Values{},
		requests: map[string]int{},
	}
	p.rotate("first")
	mux := http.NewServeMux()
	mux.HandleFunc("/.well-known/openid-configuration", p.describe)
	mux.HandleFunc("/keys", p.keys)
	mux.HandleFunc("/authorize", p.authorize)
	mux.HandleFunc("/token", p.token)
	mux.HandleFunc("/userinfo", p.userinfo)
	p.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.requests[r.URL.Path]++
		if p.down {
			http.Error(w, "maintenance", http.StatusServiceUnavailable)
			return
		}
		mux.ServeHTTP(w, r)
	}))
	t.Cleanup(p.server.Close)
	p.url = p.server.URL
	return p
}

// rotate replaces the key that signs tokens.
func (p *identityProvider) rotate(id string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		p.t.Fatal(err)
	}
	p.set(func() { p.key, p.keyID = key, id })
}

// set changes the provider while it is used.
func (p *identityProvider) set(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

func (p *identityProvider) asked(path string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests[path]
}

func reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}

func (p *identityProvider) describe(w http.ResponseWriter, _ *http.Request) {
	reply(w, 200, object{
		"issuer": p.url, "authorization_endpoint": p.url + "/authorize",
		"token_endpoint": p.url + "/token", "jwks_uri": p.url + "/keys",
		"userinfo_endpoint":                     p.url + "/userinfo",
		"id_token_signing_alg_values_supported": []string{gooidc.ES256},
	})
}

func (p *identityProvider) keys(w http.ResponseWriter, r *http.Request) {
	keys := oidctest.Server{PublicKeys: []oidctest.PublicKey{
		{PublicKey: p.key.Public(), KeyID: p.keyID, Algorithm: gooidc.ES256},
	}}
	plain := httptest.NewRecorder()
	keys.ServeHTTP(plain, r)
	text := plain.Body.String()
	if p.oddKeys {
		text = strings.Replace(text, `"kty"`, `"x5t":"AQ","kty"`, 1)
		text = strings.Replace(text, "[", `[{"kty":"RSA","kid":"broken"},`, 1)
	}
	reply(w, http.StatusOK, json.RawMessage(text))
}

// authorize lets the user in, and sends the browser back.
func (p *identityProvider) authorize(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if q.Get("client_id") != "unio" || q.Get("code_challenge_method") != "S256" ||
		q.Get("response_type") != "code" {
		http.Error(w, "a request that is not as expected: "+r.URL.RawQuery, http.StatusBadRequest)
		return
	}
	code := rand.Text()
	p.codes[code] = q
	back := url.Values{"code": {code}, "state": {q.Get("state")}}
	http.Redirect(w, r, q.Get("redirect_uri")+"?"+back.Encode(), http.StatusFound)
}

func (p *identityProvider) token(w http.ResponseWriter, r *http.Request) {
	if r.FormValue("refresh_token") == "again" && !p.revoked {
		p.vouch(w, "")
		return
	}
	begun := p.codes[r.FormValue("code")]
	delete(p.codes, r.FormValue("code"))
	name, secret, _ := r.BasicAuth()
	challenge := sha256.Sum256([]byte(r.FormValue("code_verifier")))
	if name != "unio" || secret != "hush" || begun == nil ||
		begun.Get("redirect_uri") != r.FormValue("redirect_uri") ||
		begun.Get("code_challenge") != base64.RawURLEncoding.EncodeToString(challenge[:]) {
		reply(w, 400, object{"error": "invalid_grant"})
		return
	}
	p.vouch(w, begun.Get("nonce"))
}

// vouch answers with a token.
func (p *identityProvider) vouch(w http.ResponseWriter, nonce string) {
	claims := object{
		"iss": p.url, "aud": "unio", "sub": "42", "exp": time.Now().Add(time.Minute).Unix(),
		"iat": time.Now().Unix(), "nonce": nonce, "preferred_username": "ann",
		"groups": []string{"staff", "mqtt admins"},
	}
	maps.Copy(claims, p.claims)
	text, err := json.Marshal(claims)
	if err != nil {
		p.t.Error(err)
	}
	answer := object{
		"access_token": "let-me-ask", "token_type": "Bearer", "expires_in": 60,
		"id_token": oidctest.SignIDToken(p.key, p.keyID, gooidc.ES256, string(text)),
	}
	if p.renews {
		answer["refresh_token"], answer["expires_in"] = "again", -1
	}
	reply(w, 200, answer)
}

func (p *identityProvider) userinfo(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Authorization") != "Bearer let-me-ask" {
		reply(w, 401, object{"error": "invalid_token"})
		return
	}
	answer := object{"sub": "42"}
	maps.Copy(answer, p.info)
	reply(w, 200, answer)
}

package accounts

import (
	"crypto/rand"
	"time"
)

// LoginLife is how long a login link is valid.
const LoginLife = 10 * time.Minute

type loginLink struct {
	hash tokenHash
	ends time.Time
	user User
}

// LoginLink returns a token that stands for the password of u once. It replaces the one before.
func (a *Accounts) LoginLink(u User) (token string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	token = rand.Text()
	a.login = loginLink{hashOf(token), time.Now().Add(LoginLife), u}
	return token
}

// Redeem uses up the token of a login link, and returns its user for Begin.
func (a *Accounts) Redeem(token string) (User, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	l := a.login
	if hashOf(token) != l.hash || time.Now().After(l.ends) {
		return User{}, false
	}
	a.login = loginLink{}
	return l.user, true
}

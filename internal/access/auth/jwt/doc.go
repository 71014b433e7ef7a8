// Package jwt is the auth.Backend for JSON Web Tokens (RFC 7519), which clients send as their
// password.
//
// The keys come from a JWKS at a URL, from a JWKS file, or from PEM files, or they are a shared
// secret. The backend denies a token in these cases: no configured key has signed it with an
// allowed algorithm, it has another issuer or audience, or it is expired or not valid yet. A
// password that is not a token is left to the next backend. The client is disconnected when its
// token expires.
//
// The backend does not decrypt tokens (JWE) and does not ask the issuer about a token (RFC 7662).
// It does not use keys that the token names or contains (jku, jwk, x5u, x5c). It reads no files.
//
// With a URL, one goroutine fetches the keys. Close ends it.
//
//	b, err := jwt.New(jwt.Options{
//		JWKSURL: "https://id.example.com/keys", Issuer: "https://id.example.com",
//		UsernameClaim: "sub",
//	})
package jwt

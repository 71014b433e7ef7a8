// Package httpapi is the HTTP server for listeners with "protocol http_api". It serves Mosquitto's
// endpoints below /api/v1, Unio's own endpoints, and the files of http_dir. The package does not
// know the inside of the broker: the caller mounts each [Endpoint] with a function that returns the
// data.
//
//	s, err := httpapi.New(httpapi.Options{
//		Listener: ":8080", Authenticator: authenticator, Authorizer: authorizer,
//	})
//	s.Mount(httpapi.Version("1.2.3"))
//	err = s.Serve(l) // until s.Close
//
// # Access control
//
// As in Mosquitto, each request counts as one of a client with the id [ClientID]. The user name and
// the password come from HTTP's basic authentication (RFC 7617), or the user name comes from the
// client's certificate. The Authenticator and the Authorizer of the broker decide. The Authorizer
// is asked whether the client may connect, and then about a topic that is the path of the request:
// whether the client may receive there or, if the request changes something, whether it may publish
// there. If one of them refuses, the status is 401, as in Mosquitto. In addition, only clients that
// have proved who they are can use the endpoints that Mosquitto does not have. So anonymous clients
// can reach no more than in Mosquitto.
//
// Each path has only one valid spelling. The answer is "not found", without asking the
// Authenticator, if a path is not clean, has escapes below /api/, or could be a topic filter.
//
// # Limits
//
// There are limits for the number of connections, for the size of headers and bodies, and for the
// time of a handshake, a request, a password check and an answer; see [Options] and the constants.
// If a browser sends a request for a web page of another site, and the request changes something,
// it is refused. The server does not support HTTP/2, and uses no cookies.
//
// # Goroutines
//
// Serve runs in the caller's goroutine. net/http starts one for each connection. Close waits for
// all of them.
package httpapi

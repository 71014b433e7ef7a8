// Package redis is the auth.Backend that reads users from Redis. Each user is a Redis hash. Its
// fields are the hash of the password and the attributes of the user.
//
// The backend writes nothing. It connects when the first client logs in. Many clients share a few
// connections. The Redis library runs one goroutine for each command; it ends with the context.
// Clusters and sentinels are not supported.
//
//	b, err := redis.New(redis.Options{
//		URL: "redis://127.0.0.1", Attributes: []string{"groups"}, Gate: gate,
//	})
package redis

// Package rendezvous assigns keys to members, so that few keys move when a member comes or goes.
// All nodes of a cluster must get the same results.
package rendezvous

// Hash is FNV-1a.
func Hash[S string | []byte](s S) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return h
}

// Rank is highest for the member that gets the key. It is never 0.
func Rank(key, member uint64) uint64 { return mix(key^mix(member)) | 1 }

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

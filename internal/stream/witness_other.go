//go:build !unix

package stream

// inodeOf is the same for all files here, so a copy of the whole folder passes for the original.
func inodeOf(string) string { return "0" }

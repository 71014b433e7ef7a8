//go:build !unix

package client

import "io/fs"

func isOwn(fs.FileInfo) bool { return true }

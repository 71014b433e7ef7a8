package certs

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/uniomq/unio/internal/lib/files"
)

// reader reads files and computes a digest of their content. With it, a reload can see whether a
// file has really changed.
type reader struct {
	ctx     context.Context
	sum     hash.Hash
	files   []string // the files that were read, including those that do not exist
	folders []string
	texts   map[string]string // see ClientOptions
}

func newReader(ctx context.Context) *reader { return &reader{ctx: ctx, sum: sha256.New()} }

func (r *reader) digest() [sha256.Size]byte { return [sha256.Size]byte(r.sum.Sum(nil)) }

// read returns a file's content, or a *OptionError.
func (r *reader) read(option, file string) ([]byte, error) {
	if err := r.ctx.Err(); err != nil {
		return nil, err
	}
	if text, ok := r.texts[file]; ok {
		return []byte(text), nil
	}
	r.files = append(r.files, file)
	content, err := readFile(file)
	if err != nil {
		fmt.Fprintf(r.sum, "%s: %v\n", file, err)
		return nil, &OptionError{Option: option, File: file, Err: err}
	}
	fmt.Fprintf(r.sum, "%s: %d bytes\n", file, len(content))
	r.sum.Write(content)
	return content, nil
}

func readFile(file string) ([]byte, error) {
	content, err := files.Read(file, MaxFile)
	switch {
	case err != nil:
		return nil, withoutPath(err)
	case len(bytes.TrimSpace(content)) == 0:
		return nil, errors.New("it is empty")
	}
	return content, nil
}

// withoutPath removes the path from an error, because OptionError already contains it.
func withoutPath(err error) error {
	if e, ok := errors.AsType[*os.PathError](err); ok {
		return e.Err
	}
	return err
}

// hashedLink matches the name of a link that "openssl rehash" creates for a certificate.
var hashedLink = regexp.MustCompile(`^[0-9a-f]{8}\.[0-9]+$`)

// list is Folder for an option.
func (r *reader) list(option, folder string) ([]string, error) {
	r.folders = append(r.folders, folder)
	files, err := Folder(folder)
	if err != nil {
		fmt.Fprintf(r.sum, "%s: %v\n", folder, err)
		return nil, &OptionError{Option: option, File: folder, Err: err}
	}
	return files, nil
}

// Folder returns the certificate files of a folder such as capath, sorted by name: *.pem, *.crt,
// *.cer, and the links of c_rehash. The error does not name the folder.
func Folder(folder string) ([]string, error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, withoutPath(err)
	}
	var files []string
	for _, e := range entries {
		name := e.Name()
		isCert := slices.Contains([]string{".pem", ".crt", ".cer"}, filepath.Ext(name)) ||
			hashedLink.MatchString(name)
		if e.IsDir() || name[0] == '.' || !isCert {
			continue
		}
		files = append(files, filepath.Join(folder, name))
	}
	if len(files) > MaxFolderFiles {
		return nil, fmt.Errorf("it holds more than %d files", MaxFolderFiles)
	}
	return files, nil
}

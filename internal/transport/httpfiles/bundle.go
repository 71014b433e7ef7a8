package httpfiles

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
)

// Bundle serves files that are part of the program, such as those of a web page. A browser may keep
// them, but asks each time whether they are still the same.
type Bundle struct {
	patience time.Duration
	files    map[string]*bundled // by the path of the URL
}

// bundled is one file. Its forms are made at the first request for it, once.
type bundled struct {
	open        func() (fs.File, error)
	contentType string
	forms       func() forms
}

// forms are what a file is sent as.
type forms struct {
	size   int64
	tag    string // changes with the content
	packed []byte // by gzip; nil if that makes the file hardly shorter
}

// NewBundle returns a server for all files of a file system. They must not change, and must
// implement io.Seeker, as those of package embed do. patience is as in [Dir].
func NewBundle(files fs.FS, patience time.Duration) (*Bundle, error) {
	b := &Bundle{patience: patience, files: map[string]*bundled{}}
	err := fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		f := &bundled{
			open:        func() (fs.File, error) { return files.Open(name) },
			contentType: contentTypes[path.Ext(name)],
		}
		if f.contentType == "" {
			return fmt.Errorf("%s: the type of such files is not known", name)
		}
		f.forms = sync.OnceValue(func() forms { return formsOf(files, name) })
		b.files["/"+name] = f
		if name == Index {
			b.files["/"] = f
		}
		return nil
	})
	return b, err
}

func formsOf(files fs.FS, name string) forms {
	text, err := fs.ReadFile(files, name)
	if err != nil {
		panic(err) // the file is in the program
	}
	f := forms{size: int64(len(text)), tag: fmt.Sprintf("%x", sha256.Sum256(text))[:16]}
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // the level is valid
	_, _ = w.Write(text)                                  // a Buffer has no errors
	_ = w.Close()
	if b.Len() < len(text)*9/10 {
		f.packed = bytes.Clone(b.Bytes())
	}
	return f
}

// Serve answers a request for one of the files. For any other request it does nothing, and returns
// false.
func (b *Bundle) Serve(w http.ResponseWriter, r *http.Request) bool {
	f := b.files[r.URL.Path]
	if f == nil || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	file, err := f.open()
	if err != nil {
		panic(err) // the file is in the program
	}
	defer file.Close()
	content, forms := file.(io.ReadSeeker), f.forms()
	h, tag := w.Header(), forms.tag
	h.Set("Content-Type", f.contentType)
	h.Set("Cache-Control", "no-cache")
	if forms.packed != nil {
		h.Set("Vary", "Accept-Encoding")
		if takesGzip(r) {
			h.Set("Content-Encoding", "gzip")
			content, tag = bytes.NewReader(forms.packed), tag+"-gzip"
		}
	}
	h.Set("ETag", `"`+tag+`"`)
	allowTime(w, b.patience, forms.size)
	http.ServeContent(w, r, "", time.Time{}, content)
	return true
}

// takesGzip reports whether the client accepts answers that are packed by gzip (RFC 9110, 12.5.3).
func takesGzip(r *http.Request) bool {
	for _, value := range r.Header.Values("Accept-Encoding") {
		for coding := range strings.SplitSeq(value, ",") {
			name, weight, weighted := strings.Cut(coding, ";")
			if strings.EqualFold(strings.TrimSpace(name), "gzip") {
				return !weighted || strings.Trim(weight, " q=0.") != ""
			}
		}
	}
	return false
}

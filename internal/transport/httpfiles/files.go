package httpfiles

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"
)

// minFileRate is the lowest speed at which a client may download a file, in bytes per second.
const minFileRate = 8 << 10

// contentTypes are the types that web pages need. With them the result does not depend on the
// operating system's table of types.
var contentTypes = map[string]string{
	".css":         "text/css; charset=utf-8",
	".gif":         "image/gif",
	".htm":         "text/html; charset=utf-8",
	".html":        "text/html; charset=utf-8",
	".ico":         "image/x-icon",
	".jpeg":        "image/jpeg",
	".jpg":         "image/jpeg",
	".js":          "text/javascript; charset=utf-8",
	".json":        "application/json",
	".map":         "application/json",
	".mjs":         "text/javascript; charset=utf-8",
	".png":         "image/png",
	".svg":         "image/svg+xml",
	".txt":         "text/plain; charset=utf-8",
	".wasm":        "application/wasm",
	".webmanifest": "application/manifest+json",
	".webp":        "image/webp",
	".woff2":       "font/woff2",
}

// Index is the file that is served for a folder.
const Index = "index.html"

// Dir is a folder whose files are served.
type Dir struct {
	Path string
	// the time that a client has to download a file, in addition to what minFileRate allows for its
	// size
	Patience time.Duration
}

// Check returns an error if the folder cannot be read now. It does not look at the files: each
// request does that, and the folder may be replaced in between.
func (d Dir) Check() error {
	root, err := os.OpenRoot(d.Path)
	if err != nil {
		return fmt.Errorf("folder to serve over HTTP: %w", err)
	}
	return root.Close()
}

// ServeHTTP serves a file, or the index.html of a folder. For everything that must not be served,
// the answer is "not found".
func (d Dir) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	name, ok := fileName(r.URL.Path)
	if !ok {
		http.NotFound(w, r)
		return
	}
	root, err := os.OpenRoot(d.Path)
	if err != nil {
		http.Error(w, "the folder of files is not there", http.StatusInternalServerError)
		return
	}
	defer root.Close()
	info, err := root.Stat(name) // before Open, because opening a named pipe would wait
	if err == nil && !spelledSo(root, name, info) {
		err = fs.ErrNotExist
	}
	if err == nil && info.IsDir() {
		if !strings.HasSuffix(r.URL.Path, "/") {
			redirect(w, r)
			return
		}
		name = filepath.Join(name, Index)
		info, err = root.Stat(name)
	} else if err == nil && strings.HasSuffix(r.URL.Path, "/") {
		err = fs.ErrNotExist
	}
	if err != nil || !info.Mode().IsRegular() {
		http.NotFound(w, r)
		return
	}
	f, err := root.Open(name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	defer f.Close()
	d.send(w, r, f, info)
}

func (d Dir) send(w http.ResponseWriter, r *http.Request, f *os.File, info fs.FileInfo) {
	if t := contentTypes[strings.ToLower(path.Ext(info.Name()))]; t != "" {
		w.Header().Set("Content-Type", t)
	}
	w.Header().Set("ETag", fmt.Sprintf(`"%x-%x"`, info.ModTime().UnixNano(), info.Size()))
	allowTime(w, d.Patience, info.Size())
	http.ServeContent(w, r, info.Name(), info.ModTime(), f)
}

// allowTime gives a client so much time to download a file as minFileRate allows for its size, and
// patience in addition.
func allowTime(w http.ResponseWriter, patience time.Duration, size int64) {
	patience += time.Duration(size/minFileRate) * time.Second
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(patience))
}

// fileName returns the name of a file for the path of a request, whose escapes are already decoded.
// It refuses elements that begin with a dot, so that ".." and hidden files are not served. Localize
// refuses empty elements. os.Root does not follow symbolic links that leave the folder. An element
// must not end in a dot or a blank, either, because Windows ignores these characters and would find
// the file without them.
func fileName(urlPath string) (name string, ok bool) {
	trimmed := strings.TrimSuffix(strings.TrimPrefix(urlPath, "/"), "/")
	if trimmed == "" {
		return ".", urlPath == "/"
	}
	for element := range strings.SplitSeq(trimmed, "/") {
		if strings.HasPrefix(element, ".") || strings.HasSuffix(element, ".") ||
			strings.HasSuffix(element, " ") {
			return "", false
		}
	}
	name, err := filepath.Localize(trimmed)
	return name, err == nil
}

// redirect sends a client that asked for a folder to the same path with a slash at the end, so that
// relative links in the page work. The target is relative, so it cannot name another host.
func redirect(w http.ResponseWriter, r *http.Request) {
	target := "./" + path.Base(r.URL.EscapedPath()) + "/"
	if r.URL.RawQuery != "" {
		target += "?" + r.URL.RawQuery
	}
	w.Header().Set("Location", target)
	w.WriteHeader(http.StatusMovedPermanently)
}

// spelledSo reports whether a file has exactly the name that the client asked for. On a file system
// that ignores case, a file is also found by other spellings, which rules about paths do not cover.
// There, spelledSo looks for the exact name in the file's folders.
func spelledSo(root *os.Root, name string, found fs.FileInfo) bool {
	other, err := root.Stat(swapCase(name))
	if err != nil || !os.SameFile(found, other) {
		return true
	}
	for ; name != "."; name = filepath.Dir(name) {
		if !lists(root, filepath.Dir(name), filepath.Base(name)) {
			return false
		}
	}
	return true
}

func swapCase(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsUpper(r) {
			return unicode.ToLower(r)
		}
		return unicode.ToUpper(r)
	}, s)
}

// lists reports whether a folder has an entry of exactly that name.
func lists(root *os.Root, folder, name string) bool {
	f, err := root.Open(folder)
	if err != nil {
		return false
	}
	defer f.Close()
	const some = 128
	for {
		names, err := f.Readdirnames(some)
		if slices.Contains(names, name) {
			return true
		}
		if err != nil || len(names) == 0 {
			return false
		}
	}
}

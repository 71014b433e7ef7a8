package function

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"io"
	"strings"

	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/value"
)

var encodingFunctions = []Function{
	{Name: "json_encode", takes: "v", call: jsonEncode},
	{Name: "json_decode", takes: "t", picks: true, call: jsonDecode},
	{Name: "base64_encode", takes: "t?tt", effort: 2, call: base64Encode},
	{Name: "base64_decode", takes: "t?tt", effort: 2, call: base64Decode},
	{Name: "encode", takes: "tt", effort: 2, call: encode},
	{Name: "decode", takes: "tt", effort: 2, call: decode},
	{Name: "bin2hexstr", takes: "t", effort: 4, call: hexEncode},
	{Name: "hexstr2bin", takes: "t", effort: 2, call: hexDecode},
	{Name: "md5", takes: "t", effort: 2, call: hashed("md5")},
	{Name: "sha", takes: "t", effort: 2, call: hashed("sha1")},
	{Name: "sha1", takes: "t", effort: 2, call: hashed("sha1")},
	{Name: "sha224", takes: "t", effort: 2, call: hashed("sha224")},
	{Name: "sha256", takes: "t", effort: 2, call: hashed("sha256")},
	{Name: "sha384", takes: "t", effort: 2, call: hashed("sha384")},
	{Name: "sha512", takes: "t", effort: 2, call: hashed("sha512")},
	{Name: "hash", takes: "tt", effort: 2, call: hash},
	{Name: "gzip", takes: "t", effort: 48, call: compress(newGzip)},
	{Name: "gunzip", takes: "t", effort: 48, call: expand(openGzip)},
	{Name: "zip", takes: "t", effort: 48, call: compress(newFlate)},
	{Name: "unzip", takes: "t", effort: 48, call: expand(openFlate)},
	{Name: "zip_compress", takes: "t", effort: 48, call: compress(newZlib)},
	{Name: "zip_uncompress", takes: "t", effort: 48, call: expand(openZlib)},
}

func jsonEncode(e *Env, a []value.Value) (value.Value, string) {
	s, err := e.AppendJSON(nil, a[0])
	if err != nil {
		return tooLong()
	}
	return text(string(s))
}

func jsonDecode(e *Env, a []value.Value) (value.Value, string) {
	v := e.Message.Parse(a[0].Text())
	if v.Kind() == value.Undefined {
		return wrong("the text is not JSON")
	}
	return v, ""
}

// base64Kind returns the variant of Base64 for two options at most.
func base64Kind(options []value.Value) (*base64.Encoding, string) {
	kind, padding := base64.StdEncoding, base64.StdPadding
	for _, o := range options {
		switch o.Text() {
		case "urlsafe":
			kind = base64.URLEncoding
		case "no_padding":
			padding = base64.NoPadding
		default:
			return nil, "expected the option urlsafe or no_padding"
		}
	}
	return kind.WithPadding(padding), ""
}

func base64Encode(_ *Env, a []value.Value) (value.Value, string) {
	kind, problem := base64Kind(a[1:])
	if problem != "" {
		return wrong(problem)
	}
	return text(kind.EncodeToString([]byte(a[0].Text())))
}

func base64Decode(_ *Env, a []value.Value) (value.Value, string) {
	kind, problem := base64Kind(a[1:])
	if problem != "" {
		return wrong(problem)
	}
	out, err := kind.DecodeString(a[0].Text())
	if err != nil {
		return wrong("the text is not Base64")
	}
	return value.OfText(string(out)), ""
}

func encode(e *Env, a []value.Value) (value.Value, string) {
	if a[1].Text() != "base64" {
		return wrong("expected 'base64'")
	}
	return base64Encode(e, a[:1])
}

func decode(e *Env, a []value.Value) (value.Value, string) {
	if a[1].Text() != "base64" {
		return wrong("expected 'base64'")
	}
	v, problem := base64Decode(e, a[:1])
	if problem != "" {
		return value.OfNull(), ""
	}
	if inner, err := e.ParsePayload(v.Text()); err == nil {
		return inner, ""
	}
	return v, ""
}

func hexEncode(_ *Env, a []value.Value) (value.Value, string) {
	return text(strings.ToUpper(hex.EncodeToString([]byte(a[0].Text()))))
}

func hexDecode(_ *Env, a []value.Value) (value.Value, string) {
	out, err := hex.DecodeString(a[0].Text())
	if err != nil {
		return wrong("expected an even number of hexadecimal digits")
	}
	return value.OfText(string(out)), ""
}

// digest returns a hash as hexadecimal digits, or "" if the algorithm is not known.
func digest(algorithm, s string) string {
	var sum []byte
	switch data := []byte(s); algorithm {
	case "md5":
		h := md5.Sum(data)
		sum = h[:]
	case "sha", "sha1":
		h := sha1.Sum(data)
		sum = h[:]
	case "sha224":
		h := sha256.Sum224(data)
		sum = h[:]
	case "sha256":
		h := sha256.Sum256(data)
		sum = h[:]
	case "sha384":
		h := sha512.Sum384(data)
		sum = h[:]
	case "sha512":
		h := sha512.Sum512(data)
		sum = h[:]
	}
	return hex.EncodeToString(sum)
}

func hashed(algorithm string) func(*Env, []value.Value) (value.Value, string) {
	return func(_ *Env, a []value.Value) (value.Value, string) {
		return value.OfText(digest(algorithm, a[0].Text())), ""
	}
}

func hash(_ *Env, a []value.Value) (value.Value, string) {
	s := digest(a[0].Text(), a[1].Text())
	if s == "" {
		return wrong("expected md5, sha1, sha224, sha256, sha384 or sha512")
	}
	return value.OfText(s), ""
}

// compressor is a writer that can be used again.
type compressor interface {
	io.WriteCloser
	Reset(w io.Writer)
}

func newGzip(w io.Writer) compressor { return gzip.NewWriter(w) }
func newZlib(w io.Writer) compressor { return zlib.NewWriter(w) }

func newFlate(w io.Writer) compressor {
	f, _ := flate.NewWriter(w, flate.DefaultCompression) // an error would be about the level
	return f
}

func openGzip(r io.Reader) (io.Reader, error)  { return gzip.NewReader(r) }
func openZlib(r io.Reader) (io.Reader, error)  { return zlib.NewReader(r) }
func openFlate(r io.Reader) (io.Reader, error) { return flate.NewReader(r), nil }

func compress(
	open func(io.Writer) compressor,
) func(*Env, []value.Value) (value.Value, string) {
	// Each has a MiB. A sync.Pool may drop them at any time, which the budget would not see.
	idle := make(chan compressor, cores.Count())
	return func(e *Env, a []value.Value) (value.Value, string) {
		e.Spend(1000) // its tables are cleared
		var out bytes.Buffer
		var w compressor
		select {
		case w = <-idle:
			w.Reset(&out)
		default:
			w = open(&out)
		}
		// memory does not fail
		_, _ = io.WriteString(w, a[0].Text())
		_ = w.Close()
		w.Reset(nil)
		select {
		case idle <- w:
		default:
		}
		return text(out.String())
	}
}

// expand returns a function that stops as soon as the result is too long.
func expand(
	open func(io.Reader) (io.Reader, error),
) func(*Env, []value.Value) (value.Value, string) {
	return func(e *Env, a []value.Value) (value.Value, string) {
		e.Spend(500) // a reader has tables
		r, err := open(strings.NewReader(a[0].Text()))
		if err != nil {
			return wrong("the text is not compressed in this way")
		}
		out, err := io.ReadAll(io.LimitReader(r, MaxText+1))
		e.Spend(len(out) / 8)
		if err != nil {
			return wrong("the text is not compressed in this way")
		}
		return text(string(out))
	}
}

package bulk

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// TokenLife is how long an operator may look at a preview before the job begins.
const TokenLife = 5 * time.Minute

// A Preview is what an operator sees before a job begins.
type Preview struct {
	Count    int
	Examples []string // the names of the first MaxExamples
	Token    string   // for Start
	Expires  time.Time
}

// Preview shows what a job would be about. It changes nothing. The error is that of ctx.
func (r *Runner) Preview(ctx context.Context, w Work) (Preview, error) {
	n, examples, err := look(ctx, w, maxTotal)
	if err != nil {
		return Preview{}, err
	}
	ends := time.Now().Add(TokenLife)
	token := binary.BigEndian.AppendUint32(nil, uint32(clock.Steady(ends).Unix()))
	token = binary.BigEndian.AppendUint32(token, uint32(n))
	token = append(token, rand.Text()[:tokenHead-len(token)]...)
	return Preview{
		Count: n, Examples: examples, Expires: ends.Truncate(time.Second),
		Token: base64.RawURLEncoding.EncodeToString(r.sign(token, w.order())),
	}, nil
}

// tokenHead is the length of the part of a token that is signed together with the Order: when it
// expires, how many things the preview has shown, and random bytes, because each preview has a
// token of its own.
const tokenHead = 16

// sign appends a code to the head of a token that only this Runner can compute.
func (r *Runner) sign(head []byte, o Order) []byte {
	mac := hmac.New(sha256.New, r.key)
	for _, part := range [...]string{string(head), o.Kind, o.What, o.By} {
		mac.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		mac.Write([]byte(part))
	}
	return mac.Sum(head)
}

// verify checks a token, and returns how many things its preview has shown.
func (r *Runner) verify(w Work, token string) (shown int, err error) {
	raw, err := base64.RawURLEncoding.Strict().DecodeString(token)
	if err != nil || len(raw) < tokenHead ||
		!hmac.Equal(raw, r.sign(raw[:tokenHead:tokenHead], w.order())) {
		return 0, ErrToken
	}
	if clock.Steady(time.Now()).Unix() > int64(binary.BigEndian.Uint32(raw)) {
		return 0, ErrToken
	}
	return int(binary.BigEndian.Uint32(raw[4:])), nil
}

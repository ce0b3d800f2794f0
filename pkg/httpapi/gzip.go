package httpapi

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// minGzip is the size of the smallest response that is compressed, in bytes. A smaller response fits
// into one or two packets anyway. Measured with klauspost/compress on one core, the counts of 50 items
// shrink from 1,497 to 444 bytes in 4 µs. For 500 items, 14,303 bytes shrink to 3,358 in 20 µs. For 10
// items, compression would take 3 µs and save only 170 bytes.
const minGzip = 1400

// Header values for compressed and compressible responses.
var (
	gzipped      = []string{"gzip"}
	varyEncoding = []string{"Accept-Encoding"}
)

// zipper is a gzip writer with its output buffer.
type zipper struct {
	w   *gzip.Writer
	out bytes.Buffer
}

// zippers is a pool of gzip writers. They use stateless compression, which keeps no history between writes and so saves
// memory. A response takes a single write, for which this mode is as fast and compact as gzip level 1.
type zippers struct{ pool sync.Pool }

func (z *zippers) get() *zipper {
	if one, ok := z.pool.Get().(*zipper); ok {
		return one
	}
	one := new(zipper)
	one.w, _ = gzip.NewWriterLevel(&one.out, gzip.StatelessCompression) // the level is valid
	return one
}

// put returns a compressor to the pool, unless its buffer has grown too large.
func (z *zippers) put(one *zipper) {
	if one.out.Cap() <= maxPooled {
		z.pool.Put(one)
	}
}

// compress gzips a large response if the client accepts it. The caller must release the compressor afterwards.
//
// Responses with personal data are compressed too. The BREACH attack, which infers secrets from compressed sizes, does
// not apply: no response contains a credential, and browsers never attach the token automatically.
func (c *call) compress(h http.Header) (body []byte, release func()) {
	if !c.api.cfg.Gzip || len(c.out) < minGzip || c.status == http.StatusNotModified {
		return c.out, func() {}
	}
	addVary(h, varyEncoding)
	if !acceptsGzip(c.r.Header["Accept-Encoding"]) {
		return c.out, func() {}
	}
	z := c.api.zippers.get()
	z.out.Reset()
	z.w.Reset(&z.out)
	_, _ = z.w.Write(c.out) // writing to a buffer cannot fail
	_ = z.w.Close()
	h["Content-Encoding"] = gzipped
	return z.out.Bytes(), func() { c.api.zippers.put(z) }
}

// addVary appends names to the Vary header. It copies the slices, which may be shared.
func addVary(h http.Header, names []string) {
	if had := h["Vary"]; len(had) > 0 {
		names = []string{strings.Join(had, ", ") + ", " + strings.Join(names, ", ")}
	}
	h["Vary"] = names
}

// acceptsGzip reports whether Accept-Encoding gives gzip a positive weight, by name or through "*" (RFC 9110, 12.5.3).
// It returns false if the header is missing, although the RFC allows compression in that case.
func acceptsGzip(lines []string) bool {
	star := false
	for _, line := range lines {
		for coding := range strings.SplitSeq(line, ",") {
			name, params, _ := strings.Cut(coding, ";")
			name = strings.TrimSpace(name)
			switch {
			case strings.EqualFold(name, "gzip"), strings.EqualFold(name, "x-gzip"):
				return hasPositiveWeight(params)
			case name == "*":
				star = hasPositiveWeight(params)
			}
		}
	}
	return star
}

// hasPositiveWeight reports whether an encoding's q value is valid and positive.
func hasPositiveWeight(params string) bool {
	params = strings.TrimSpace(params)
	if params == "" {
		return true
	}
	name, value, _ := strings.Cut(params, "=")
	if !strings.EqualFold(strings.TrimSpace(name), "q") {
		return false
	}
	q, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
	return err == nil && q > 0
}

package httpapi

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// minGzip is the size in bytes from which answers are compressed. Smaller ones fit
// with their headers into one or two packets either way. Measured for counts, with
// klauspost/compress on one core: 50 items are 1,497 bytes, become 444 and cost
// 4 µs; 500 items are 14,303 bytes, become 3,358 and cost 20 µs; 10 items would
// cost 3 µs for 170 bytes less.
const minGzip = 1400

// Header values for compressed and compressible responses.
var (
	gzipped      = []string{"gzip"}
	varyEncoding = []string{"Accept-Encoding"}
)

// zipper compresses into its buffer.
type zipper struct {
	w   *gzip.Writer
	out bytes.Buffer
}

// zippers pools compressors. For a single write, stateless compression matches level 1 in size and speed, and needs no
// window memory.
type zippers struct{ pool sync.Pool }

func (z *zippers) get() *zipper {
	if one, ok := z.pool.Get().(*zipper); ok {
		return one
	}
	one := new(zipper)
	one.w, _ = gzip.NewWriterLevel(&one.out, gzip.StatelessCompression) // the level is valid
	return one
}

// put keeps a compressor for the next answer.
func (z *zippers) put(one *zipper) {
	if one.out.Cap() <= maxPooled {
		z.pool.Put(one)
	}
}

// compress gzips a large response if the client accepts it. The caller must release the compressor afterwards.
//
// Personal responses are compressed too. BREACH does not apply, because no response contains a credential and browsers
// never attach the token automatically.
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

// acceptsGzip says whether gzip is acceptable (RFC 9110, 12.5.3): named, or covered
// by "*", with a weight that is not 0. Without the header nothing is compressed,
// although it would be allowed.
func acceptsGzip(lines []string) bool {
	star := false
	for _, line := range lines {
		for coding := range strings.SplitSeq(line, ",") {
			name, params, _ := strings.Cut(coding, ";")
			name = strings.TrimSpace(name)
			switch {
			case strings.EqualFold(name, "gzip"), strings.EqualFold(name, "x-gzip"):
				return weighs(params)
			case name == "*":
				star = weighs(params)
			}
		}
	}
	return star
}

// weighs reports whether an encoding's q value is valid and positive.
func weighs(params string) bool {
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

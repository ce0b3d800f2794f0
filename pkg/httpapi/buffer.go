package httpapi

// buffer is a slice that a pooled call reuses for its requests. A page's results are most of the garbage of a read.
type buffer[T any] struct {
	items []T
	taken bool
}

// maxBuffered limits the elements of a buffer, so that a few large pages do not hold memory forever.
const maxBuffered = 256

// take returns n elements with arbitrary values, valid until the request ends. Only a request's first call reuses memory.
func (b *buffer[T]) take(n int) []T {
	if b.taken || n > maxBuffered {
		return make([]T, n)
	}
	if b.taken = true; len(b.items) < n {
		b.items = make([]T, n)
	}
	return b.items[:n]
}

// reset returns the buffer for the next request.
func (b *buffer[T]) reset() buffer[T] { return buffer[T]{items: b.items} }

package httpapi

// buffer is a slice that is reused from one request to the next. Without it, result slices would be most of the memory
// that a read allocates.
type buffer[T any] struct {
	items []T
	taken bool
}

// maxBuffered is the maximum number of elements that a buffer keeps, so that a few large requests do not
// hold memory forever.
const maxBuffered = 256

// take returns a slice of n elements, which are not zeroed. The slice is valid until the request ends. Only the first
// take in each request reuses memory.
func (b *buffer[T]) take(n int) []T {
	if b.taken || n > maxBuffered {
		return make([]T, n)
	}
	if b.taken = true; len(b.items) < n {
		b.items = make([]T, n)
	}
	return b.items[:n]
}

// reset returns a buffer that reuses b's memory for the next request.
func (b *buffer[T]) reset() buffer[T] { return buffer[T]{items: b.items} }

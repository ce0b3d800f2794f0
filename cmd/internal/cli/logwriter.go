package cli

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	// logPatience is how long a log line waits for the output, before the output counts as stalled.
	logPatience = 200 * time.Millisecond
	// maxHeldLog limits the bytes that wait for a stalled output. Further lines are dropped.
	maxHeldLog = 1 << 20
)

// logWriter queues log lines and writes them from another goroutine, so that a stalled output, such as a full pipe, does not
// block the server. While the output keeps up, Write returns once the line is written, so that a crash loses none.
type logWriter struct {
	out io.Writer
	// lost is called with the number of dropped lines, when the output works again.
	lost func(lines int)

	mu      sync.Mutex
	held    []byte
	dropped int
	stalled bool
	emptied chan struct{} // closed when nothing is left to write; nil until there is something
}

// Write queues a line, and waits up to logPatience for it to be written unless the output has stalled. It never fails.
func (w *logWriter) Write(line []byte) (int, error) {
	if emptied := w.hold(line); emptied != nil {
		select {
		case <-emptied:
		case <-time.After(logPatience):
			w.mu.Lock()
			w.stalled = w.emptied == emptied
			w.mu.Unlock()
		}
	}
	return len(line), nil
}

// hold queues a line. It returns a channel to wait for, or nil if the output has stalled.
func (w *logWriter) hold(line []byte) chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.held) < maxHeldLog {
		w.held = append(w.held, line...)
	} else {
		w.dropped += bytes.Count(line, []byte("\n"))
	}

	if w.emptied == nil {
		w.emptied = make(chan struct{})
		go w.drain()
	}
	if w.stalled {
		return nil
	}
	return w.emptied
}

// drain writes until the queue is empty, and then reports the dropped lines.
func (w *logWriter) drain() {
	w.mu.Lock()
	for len(w.held) > 0 {
		lines := w.held
		w.held = nil
		w.mu.Unlock()
		_, _ = w.out.Write(lines) // there is no other place to report to
		w.mu.Lock()
	}

	dropped := w.dropped
	close(w.emptied)
	w.dropped, w.stalled, w.emptied = 0, false, nil
	w.mu.Unlock()
	if dropped > 0 {
		w.lost(dropped)
	}
}

package adminapi

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"
)

const (
	pathBackup = "/admin/v1/backup"
	// backupStall is how long a client may pause while it reads a backup. The database snapshot stays open during the pause.
	backupStall = 5 * time.Minute
)

type backupRequest struct {
	NoWait bool `json:"no_wait"`
}

// WithBackup adds the route that streams a backup. Status 200 is sent before the write function is called, so that
// function must report any failure inside the stream.
func (h *Handler) WithBackup(write func(ctx context.Context, w io.Writer, noWait bool) error) *Handler {
	var running sync.Mutex
	h.mux.HandleFunc("POST "+pathBackup, func(w http.ResponseWriter, r *http.Request) {
		var request backupRequest
		if !h.read(w, r, &request) {
			return
		}
		if !running.TryLock() {
			h.refuse(w, http.StatusConflict, "this server is already writing a backup; wait for it to end")
			return
		}
		defer running.Unlock()
		// Override the server's timeouts, which suit only short calls.
		out := deadlineWriter{w, http.NewResponseController(w)}
		_ = out.control.SetReadDeadline(time.Time{})
		w.Header().Set("Content-Type", "application/zstd")
		if _, err := out.Write(nil); err != nil {
			return
		}
		if err := write(r.Context(), out, request.NoWait); err != nil {
			h.config.Log.Warn("backup failed", "error", err)
		}
	})
	return h
}

// deadlineWriter gives each write its own deadline.
type deadlineWriter struct {
	w       io.Writer
	control *http.ResponseController
}

func (p deadlineWriter) Write(b []byte) (int, error) {
	_ = p.control.SetWriteDeadline(time.Now().Add(backupStall))
	n, err := p.w.Write(b)
	if err == nil {
		err = p.control.Flush()
	}
	return n, err
}

// Backup requests a backup and returns it as a stream. The caller must check that the backup is complete, and close the
// stream. If noWait is true, the server does not first wait for the writes in its log and spool to be applied.
func (c *Client) Backup(ctx context.Context, noWait bool) (io.ReadCloser, error) {
	response, err := c.send(ctx, http.MethodPost, pathBackup, backupRequest{noWait})
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

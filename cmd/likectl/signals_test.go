package main

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// startLoggingTo starts a server without a terminal, as a service manager does.
func (s *service) startLoggingTo(log *os.File) {
	s.writeFile("walk.yaml", "embedded: true") // with the banner
	s.server = s.command("serve", "--listen", s.api, "--admin-listen", s.admin)
	s.server.Stderr = log
	s.server.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	require.NoError(s.t, s.server.Start())
	s.until(`"mode":1,`, "GET", "/readyz", "")
}

func (s *service) requireCleanStop() {
	server := s.server
	overdue := time.AfterFunc(time.Minute, func() { _ = server.Process.Kill() })
	defer overdue.Stop()
	s.stop(syscall.SIGTERM)
	require.Equal(s.t, "exit status 0", server.ProcessState.String())
}

func TestAServerOutlivesTheReaderOfItsLog(t *testing.T) {
	t.Parallel()
	reader, pipe, err := os.Pipe()
	require.NoError(t, err)
	s := newService(t, 1)
	s.startLoggingTo(pipe)

	require.NoError(t, errors.Join(reader.Close(), pipe.Close()))
	s.requireCleanStop() // which it logs
}

func TestAServiceIgnoresAHangup(t *testing.T) {
	t.Parallel()
	log, err := os.CreateTemp(t.TempDir(), "log")
	require.NoError(t, err)
	s := newService(t, 1)
	s.startLoggingTo(log)
	require.NoError(t, log.Close())

	require.NoError(t, s.server.Process.Signal(syscall.SIGHUP))
	s.answers("200 OK", "GET", "/readyz", "")
	s.requireCleanStop()
}

func TestAServerThatStartsOnAFullPipeCanBeStopped(t *testing.T) {
	t.Parallel()
	unread, pipe, err := os.Pipe()
	require.NoError(t, err)
	defer func() { require.NoError(t, errors.Join(unread.Close(), pipe.Close())) }()
	require.NoError(t, pipe.SetWriteDeadline(time.Now().Add(200*time.Millisecond)))
	_, err = pipe.Write(make([]byte, 1<<21))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)

	s := newService(t, 1)
	s.startLoggingTo(pipe)
	s.requireCleanStop()
}

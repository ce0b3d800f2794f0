package httpserver

import (
	"fmt"
	"syscall"
)

// spareFiles is the number of file descriptors that client connections may not use. They are reserved for connections
// to the store, database files and listeners.
const spareFiles = 256

// connsWithin returns how many connections a process may hold under the given limit on open files. The process must
// never run out of files, because accept would then fail and net/http would pause for all clients.
func connsWithin(want int, files uint64) int {
	spare := min(uint64(spareFiles), files/2)
	return int(min(uint64(want), files-spare))
}

// openFiles returns the process's limit on open files. The Go runtime has already raised this limit to the hard limit.
func openFiles() (uint64, error) {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 0, fmt.Errorf("read the limit of open files: %w", err)
	}
	return l.Cur, nil
}

// ConnsAllowed returns how many of the wanted connections a server of this process gets.
func ConnsAllowed(want int) int {
	files, err := openFiles()
	if err != nil { // no server starts then
		return want
	}
	return connsWithin(want, files)
}

package sqlite

import (
	"unsafe"

	"golang.org/x/sys/unix"
	"modernc.org/libc"
	"modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"
)

// SQLite's POSIX locks belong to the process. A second copy of SQLite in the same program does not see them, and
// releases them all when it closes the file. Another process then takes the WAL to be unused, and deletes it.
//
// Open file description (OFD) locks belong to one descriptor, so the two copies treat each other as separate processes.
// The driver offers them only for the database file. Replacing its fcntl extends them to the WAL's index.
//
// The kind of lock cannot change once a database is open, so this has to happen when the program starts.
func init() {
	if _, err := sqlite.OFDLocking(true); err != nil {
		return // see Store.checkWAL
	}
	tls := libc.NewTLS()
	defer tls.Close()
	name, err := libc.CString("fcntl")
	if err != nil {
		return
	}
	defer libc.Xfree(tls, name)
	vfs, replacement := lib.Xsqlite3_vfs_find(tls, 0), fcntlOFD
	setSystemCall := cast[func(tls *libc.TLS, vfs, name, call uintptr) int32](cast[*lib.Tsqlite3_vfs](vfs).FxSetSystemCall)
	setSystemCall(tls, vfs, name, cast[uintptr](replacement))
}

// fcntlOFD turns POSIX locks into OFD locks, unless the kernel or the file system lacks those.
func fcntlOFD(tls *libc.TLS, fd, command int32, args uintptr) int32 {
	var ofd int32
	switch command {
	case lib.F_GETLK:
		ofd = unix.F_OFD_GETLK
	case lib.F_SETLK:
		ofd = unix.F_OFD_SETLK
	default:
		return libc.Xfcntl(tls, fd, command, args)
	}
	rest := args
	cast[*lib.Tflock](libc.VaUintptr(&rest)).Fl_pid = 0 // the kernel requires it
	if result := libc.Xfcntl(tls, fd, ofd, args); result == 0 || *cast[*int32](libc.X__errno_location(tls)) != int32(unix.EINVAL) {
		return result
	}
	return libc.Xfcntl(tls, fd, command, args)
}

// cast converts between the driver's C pointers and Go's pointers and top-level functions, as the driver does.
func cast[To, From any](from From) To {
	return *(*To)(unsafe.Pointer(&from)) //nolint:gosec // both are one word, and the collector does not manage the target
}

// Package released holds the working tree to the two promises made for a release: programs
// written against it keep working, and what it stored opens whole.
//
// Each folder of testdata was recorded from the binary and the source of one release, and is
// never edited. To add one:
//
//	go test ./testcontainers/released -run TestRecord -release NAME -binary PATH
//	testcontainers/released/api.sh NAME FOLDER-OF-ITS-SOURCE
package released

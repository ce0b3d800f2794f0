// Package released tests compatibility with each release: programs written against it keep working, and its data still opens.
//
// Each folder of testdata was recorded from the binary and the source of one release, and is
// never edited. To add one:
//
//	go test ./testcontainers/released -run TestRecord -release NAME -binary PATH
//	testcontainers/released/api.sh NAME FOLDER-OF-ITS-SOURCE
package released

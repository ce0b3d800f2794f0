// Package released tests that the data of each release still opens, and that programs written against the last one keep working.
//
// Each folder of testdata was recorded from the binary and the source of one release, and is
// never edited. Only the last release keeps its surface.txt and api.tar.xz. To add one:
//
//	go test ./testcontainers/e2e/released -run TestRecord -release NAME -binary PATH
//	testcontainers/e2e/released/api.sh NAME FOLDER-OF-ITS-SOURCE
package released

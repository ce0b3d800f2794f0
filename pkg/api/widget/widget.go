// Package widget holds /like-button.js, the script-tag build of the browser client in sdk/src.
package widget

import _ "embed" // for the go:embed directive below

// Script is web/main.ts, bundled by testcontainers/scripts/browser.sh build.
//
//go:embed web/main.js
var Script []byte

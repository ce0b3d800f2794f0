// Package widget holds the browser client and its <like-button>.
package widget

import _ "embed" // the script

// Script is web/main.ts, bundled by testcontainers/browser.sh build.
//
//go:embed web/main.js
var Script []byte

// Package widget holds the browser client and its <like-button>.
package widget

import _ "embed" // for the go:embed directive below

// Script is web/main.ts, bundled by testcontainers/browser.sh build.
//
//go:embed web/main.js
var Script []byte

package version

// MaxToken is the longest token, in characters.
//
// Deprecated: take the length of the encoded token.
const MaxToken = (maxRaw*8 + 5) / 6

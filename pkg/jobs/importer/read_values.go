package importer

import (
	"bytes"
	"regexp"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// isNull reports whether text is a missing value, as databases, their clients, pandas or R write it.
func isNull(text []byte) bool {
	switch string(text) {
	case "", `\N`, "NULL", "null", "Null", "(null)", "(NULL)", "[NULL]", "<null>", "<NULL>", "<nil>",
		"None", "NaN", "nan", "NaT", "NA", "N/A", "n/a", "<NA>":
		return true
	default:
		return false
	}
}

// zeroDate matches the dates that stand for no date in MySQL, in Go and .NET, and as a Unix time.
var zeroDate = regexp.MustCompile(`^(0000-00-00.*|(0001|1970)-01-01([ T]00:00(:00(\.0+)?)?( ?(Z|UTC|\+00(:?00)?))*)?)$`)

// isMissing reports whether a value is null or a zero date.
func isMissing(value []byte) bool {
	value = bytes.TrimSpace(value)
	isZeroDate := len(value) >= len("0000-00-00") && zeroDate.Match(value)
	return isZeroDate || isNull(value)
}

// The results of [foldValue] for booleans.
const (
	trueValue  = "true"
	falseValue = "false"
)

// foldText normalizes a value for comparison. It also undoes two habits of exports: pandas writes 2 as 2.0 if the column
// has nulls, and MySQL doubles backslashes.
func foldText(value []byte) string {
	value = bytes.TrimSpace(norm.NFKC.Bytes(value))
	if isInteger(value) {
		value = bytes.TrimSuffix(value, []byte(".0"))
	}
	return strings.ReplaceAll(strings.ToLower(string(value)), `\\`, `\`)
}

// foldValue is like foldText, and gives all spellings of a boolean one form, including MySQL's bits.
func foldValue(value []byte) string {
	switch folded := foldText(value); folded {
	case "t", "1", "yes", "\x01", "b'1'", "0x01":
		return trueValue
	case "f", "0", "no", "\x00", `\0`, "b'0'", "0x00":
		return falseValue
	default:
		return folded
	}
}

// fold normalizes a value of the field. An id or a topic is no boolean: the users "0" and "no" are two people.
func (f field) fold(value []byte) string {
	if f.isID() || f == itemTopic {
		return foldText(value)
	}
	return foldValue(value)
}

func isBoolean(folded string) bool { return folded == trueValue || folded == falseValue }

func isInteger(value []byte) bool {
	return isNumber(bytes.TrimPrefix(bytes.TrimSpace(value), []byte("-")))
}

func hasDigit(value []byte) bool { return bytes.ContainsAny(value, "0123456789") }

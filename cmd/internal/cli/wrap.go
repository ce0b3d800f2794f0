package cli

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Columns is the width that a command's default output fits.
const Columns = 100

// Wrap breaks text into lines of at most width characters. It keeps line ends, and never breaks a word.
func Wrap(text string, width int) (lines []string) {
	for paragraph := range strings.SplitSeq(text, "\n") {
		line := ""
		for _, word := range strings.Fields(paragraph) {
			switch {
			case line == "":
				line = word
			case utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) <= width:
				line += " " + word
			default:
				lines = append(lines, line)
				line = word
			}
		}
		lines = append(lines, line)
	}
	return lines
}

// WrapTable formats rows of equal length as aligned columns, and wraps cells so that the table fits [Columns].
func WrapTable(rows [][]string) string {
	widths := columnWidths(rows)
	var table strings.Builder
	for _, row := range rows {
		cells := make([][]string, len(row))
		height := 0
		for i, cell := range row {
			cells[i] = Wrap(cell, widths[i])
			height = max(height, len(cells[i]))
		}
		for n := range height {
			var line strings.Builder
			for i, cell := range cells {
				text := ""
				if n < len(cell) {
					text = cell[n]
				}
				fmt.Fprintf(&line, "%-*s", widths[i]+columnGap, text)
			}
			table.WriteString(strings.TrimRight(line.String(), " ") + "\n")
		}
	}
	return table.String()
}

const columnGap = 2

// columnWidths gives each column its longest word. It divides the rest of the line in proportion to the columns' longest lines.
func columnWidths(rows [][]string) []int {
	widths, longest := make([]int, len(rows[0])), make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			for line := range strings.SplitSeq(cell, "\n") {
				longest[i] = max(longest[i], utf8.RuneCountInString(line))
			}
			for _, word := range strings.Fields(cell) {
				widths[i] = max(widths[i], utf8.RuneCountInString(word))
			}
		}
	}
	spare := Columns - columnGap*(len(widths)-1)
	for _, width := range widths {
		spare -= width
	}
	for ; spare > 0 && !slices.Equal(widths, longest); spare-- {
		tightest := 0
		for i := range widths {
			if widths[i]*longest[tightest] < widths[tightest]*longest[i] {
				tightest = i
			}
		}
		widths[tightest]++
	}
	return widths
}

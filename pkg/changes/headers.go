package changes

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"likectl/pkg/base/fileio"
)

var (
	headerLine     = regexp.MustCompile(`^([\w.-]+):[ \t]*([ -~]+)$`)
	reservedHeader = regexp.MustCompile(`(?i)^(host|connection|transfer-encoding|content-(type|length|encoding)|webhook-(id|timestamp|signature))$`)
)

// Headers reads HeadersFile, if there is one. Its errors quote no line, because the values are secret.
func (h Webhook) Headers() (http.Header, error) {
	headers := http.Header{}
	if h.HeadersFile == "" {
		return headers, nil
	}
	text, err := fileio.ReadText(h.HeadersFile)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		switch match := headerLine.FindStringSubmatch(line); {
		case line == "" || line[0] == '#':
		case match == nil:
			return nil, fmt.Errorf("%s: line %d: want Name: value in ASCII, such as Authorization: Bearer TOKEN", h.HeadersFile, i+1)
		case reservedHeader.MatchString(match[1]):
			return nil, fmt.Errorf("%s: line %d: likectl sets the header %s itself; remove the line", h.HeadersFile, i+1, match[1])
		default:
			headers.Add(match[1], match[2])
		}
	}
	if len(headers) == 0 {
		return nil, fmt.Errorf("%s has no header: want lines such as Authorization: Bearer TOKEN", h.HeadersFile)
	}
	return headers, nil
}

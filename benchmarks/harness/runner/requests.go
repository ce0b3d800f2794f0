package runner

import (
	"bytes"
	"net/http"
	"strconv"
)

// Likes returns a script that sends batchOf likes per request, using a service token. The script posts to /v1/like if
// batchOf is 1, and to /v1/likes:batch otherwise.
func Likes(addr, token string, batchOf int, draw func() (item, user int64)) Script {
	authorization := "\r\nAuthorization: Bearer " + token
	var body []byte
	op := func() {
		item, user := draw()
		body = strconv.AppendInt(append(body, `{"item_id":"`...), item, 10)
		body = strconv.AppendInt(append(body, `","item_type":"post","user_id":"`...), user, 10)
	}
	if batchOf == 1 {
		return Script{Good: Status200, Next: func(b []byte) ([]byte, int64) {
			body = body[:0]
			op()
			body = append(body, `"}`...)
			return Post(b, addr, "/v1/like", authorization, body), 1
		}}
	}
	return Script{Good: EveryEntry, Next: func(b []byte) ([]byte, int64) {
		body = append(body[:0], `{"ops":[`...)
		for i := range batchOf {
			if i > 0 {
				body = append(body, ',')
			}
			op()
			body = append(body, `","action":"like"}`...)
		}
		body = append(body, `]}`...)
		return Post(b, addr, "/v1/likes:batch", authorization, body), int64(batchOf)
	}}
}

// Get returns scripts that request the same path repeatedly. Each response must contain the given text.
func Get(addr, path, want string) func(int) Script {
	request, part := []byte("GET "+path+" HTTP/1.1\r\nHost: "+addr+"\r\n\r\n"), []byte(want)
	return func(int) Script {
		return Script{
			Next: func(b []byte) ([]byte, int64) { return append(b, request...), 1 },
			Good: func(status int, body []byte) bool { return status == http.StatusOK && bytes.Contains(body, part) },
		}
	}
}

// Post is [Request] with the method POST.
func Post(b []byte, host, path, headers string, body []byte) []byte {
	return Request(b, http.MethodPost, host, path, headers, body)
}

// Request appends a request with a JSON body. Each of the headers begins with CRLF.
func Request(b []byte, method, host, path, headers string, body []byte) []byte {
	b = append(append(append(append(append(b, method...), ' '), path...), " HTTP/1.1\r\nHost: "...), host...)
	b = append(append(b, headers...), "\r\nContent-Type: application/json\r\nContent-Length: "...)
	b = strconv.AppendInt(b, int64(len(body)), 10)
	return append(append(b, "\r\n\r\n"...), body...)
}

// Status200 is a Script.Good that looks at the status alone.
func Status200(status int, _ []byte) bool { return status == http.StatusOK }

// EveryEntry is a Script.Good for batch responses. It checks that no entry has an error. It searches for "rror" instead
// of "error", because the search is many times faster if the first letter is rare in the body.
func EveryEntry(status int, body []byte) bool {
	return status == http.StatusOK && !bytes.Contains(body, []byte("rror"))
}

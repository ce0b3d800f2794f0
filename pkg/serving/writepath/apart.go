package writepath

import (
	"errors"

	"likectl/pkg/likes"
)

// Refused reports whether a transaction of n writes failed because one of them
// is invalid, so that the others should be retried without it. See [Apart].
func Refused(err error, n int) bool { return n > 1 && errors.Is(err, likes.ErrInvalid) }

// Apart retries a rejected batch, so that one invalid write does not make other users' writes fail. It calls try for
// each half of the batch, and splits any rejected half again. Each split costs two transactions.
//
// Apart stores the result of in[i] in out[i]. For a failed write, it calls answer to convert the error to a result.
func Apart[In, Out any](in []In, out []Out, try func([]In, []Out) error, answer func(error) Out) {
	half := len(in) / 2
	for _, part := range [...][2]int{{0, half}, {half, len(in)}} {
		in, out := in[part[0]:part[1]], out[part[0]:part[1]]
		switch err := try(in, out); {
		case err == nil:
		case Refused(err, len(in)):
			Apart(in, out, try, answer)
		default:
			for i := range out {
				out[i] = answer(err)
			}
		}
	}
}

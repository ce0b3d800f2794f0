package kafka

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"

	driver "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/produce"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// refusals are the error codes which guarantee that nothing was appended. NotLeaderForPartition is not among them. A
// broker also returns that code if it has appended the records and then loses leadership while waiting for replicas.
var refusals = map[driver.Error]bool{
	driver.LeaderNotAvailable: true,
	driver.NotEnoughReplicas:  true, driver.TopicAuthorizationFailed: true, driver.ClusterAuthorizationFailed: true,
	driver.InvalidTopic: true, driver.FencedLeaderEpoch: true, driver.UnknownLeaderEpoch: true,
	driver.MessageSizeTooLarge: true, driver.RecordListTooLarge: true, driver.InvalidRequiredAcks: true, driver.UnsupportedForMessageFormat: true,
}

// kindOf returns ErrInvalid for an error that an operator must fix, and ErrUnavailable for any other error.
func kindOf(err error) error {
	for _, code := range []driver.Error{
		driver.TopicAuthorizationFailed, driver.ClusterAuthorizationFailed, driver.SASLAuthenticationFailed, driver.UnsupportedSASLMechanism,
		driver.PolicyViolation, driver.InvalidConfiguration, driver.InvalidPartitionNumber, driver.InvalidTopic,
	} {
		if errors.Is(err, code) {
			return likes.ErrInvalid
		}
	}
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return likes.ErrInvalid
	}
	return likes.ErrUnavailable
}

// stale reports whether err means that the cached leaders are out of date.
func stale(err error) bool {
	var unsent *produce.Error
	return errors.As(err, &unsent) || errors.Is(err, driver.NotLeaderForPartition) || errors.Is(err, driver.LeaderNotAvailable) ||
		errors.Is(err, driver.UnknownTopicOrPartition) || errors.Is(err, driver.FencedLeaderEpoch) || transport(err)
}

// transport reports whether err is a connection failure, as opposed to a
// broker's error code.
func transport(err error) bool {
	var code driver.Error
	return err != nil && !errors.As(err, &code)
}

// unsent reports whether the request was certainly never sent.
func unsent(err error) bool {
	var early *produce.Error
	var op *net.OpError
	switch {
	case errors.As(err, &early), errors.Is(err, breaker.ErrNodeDown):
		return true
	case errors.Is(err, protocol.ErrNoLeader), errors.Is(err, protocol.ErrNoTopic), errors.Is(err, protocol.ErrNoPartition):
		return true
	default:
		return errors.As(err, &op) && op.Op == "dial"
	}
}

// appendErr classifies a failed append by whether the records may have been
// written.
func (l *Log) appendErr(partition, n int, err error) error {
	if stale(err) && l.hasSeveralLeaders() {
		err = breaker.BlameNode(err)
	}
	var code driver.Error
	switch {
	case errors.Is(err, driver.MessageSizeTooLarge), errors.Is(err, driver.RecordListTooLarge), errors.Is(err, driver.InvalidRecord):
		return store.Refusedf("append %d records to partition %d of %s: refused, nothing was appended: %w", n, partition, &l.cfg, err)
	case errors.Is(err, driver.InvalidTimestamp):
		return likes.Errorf(likes.ErrUnavailable, "append %d records to partition %d of %s: refused, nothing was appended, "+
			"because the clocks of the brokers and of the first database differ; correct the wrong one: %w", n, partition, &l.cfg, err)
	case errors.As(err, &code) && refusals[code]:
		return likes.Errorf(likes.ErrUnavailable, "append %d records to partition %d of %s: refused, nothing was appended: %w", n, partition, &l.cfg, err)
	case unsent(err):
		return likes.Errorf(likes.ErrUnavailable, "append %d records to partition %d of %s: not sent: %w", n, partition, &l.cfg, err)
	}
	return likes.Errorf(likes.ErrUncertain, "append %d records to partition %d of %s: the response was lost, they may be there, now or later: %w", n, partition, &l.cfg, err)
}

func (l *Log) readErr(what string, err error) error {
	return likes.Errorf(likes.ErrUnavailable, "%s in %s: %w", what, &l.cfg, trimDriverPrefix(err))
}

// trimDriverPrefix strips the function name that the driver prefixes to its errors.
func trimDriverPrefix(err error) error {
	for strings.HasPrefix(err.Error(), "kafka.(*") {
		inner := errors.Unwrap(err)
		if inner == nil {
			return err
		}
		err = inner
	}
	return err
}

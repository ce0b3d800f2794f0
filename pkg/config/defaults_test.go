package config

import (
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// harmlessDefaults lists the keys that a store does not record, by the reason why a server may fall back to their defaults.
var harmlessDefaults = []string{
	// They select or lay out the store. A start takes them from the store, is refused, or reaches no data.
	`tier data embedded platform_env region regions global.dsn global.keyspace global.writer global.audit
	global.audit_retention postgres.dsn postgres.clusters postgres.schema postgres.partitions kafka.addrs kafka.topic
	kafka.dead_letter_topic kafka.partitions kafka.stripes cassandra.addrs cassandra.keyspace cassandra.datacenter
	redis.addrs redis.url redis.filter_addrs`,

	// They apply only when a topic or keyspace is created, which keeps them.
	`kafka.replication kafka.min_isr kafka.retention cassandra.replication`,

	// The default turns something off, or is the strictest value. A webhook resumes at its cursor.
	`listen admin_listen demo likers.everyone changes.webhooks postgres.replica_dsn postgres.replica_reads
	postgres.allow_unsafe cassandra.allow_unsafe redis.tls_skip_verify erase.api http.cors.origins top.private_owners
	auth.keys auth.second_secret metrics.listen telemetry.otlp_endpoint`,

	// They limit one server's callers. The default may admit more requests, but shows nobody more than the rules allow.
	`live.max_watchers live.max_items limits.enabled limits.shared limits.max_keys limits.trusted_proxies limits.like limits.unlike limits.save
	limits.unsave limits.view limits.share limits.new_item limits.ip limits.service abuse.velocity.user_owner
	abuse.velocity.item abuse.velocity.ip abuse.velocity.device abuse.reputation.file abuse.reputation.slow_factor
	abuse.scorer.url abuse.scorer.token_file abuse.scorer.timeout abuse.scorer.on_error abuse.scorer.max_in_flight
	abuse.batch abuse.device_header abuse.refresh auth.issuer auth.audience auth.leeway auth.cache auth.file_refresh
	auth.jwks_refresh`,

	// They concern copies that are rebuilt from the edges.
	`filter.enabled filter.min_keys filter.max_bytes redis.counter_ttl redis.recent_ttl redis.applied_ttl
	near.entries near.max_bytes near.item_bytes near.fresh hot.threshold hot.window hot.predict
	hot.fold_below hot.fold_after reconcile.sample reconcile.every reconcile.tolerance reconcile.big_from
	reconcile.big_every reconcile.big_tolerance reconcile.max_rate visibility.max_entries`,

	// They reach a backend that the same file names.
	`postgres.max_conns postgres.statement_timeout kafka.username kafka.password kafka.mechanism kafka.tls kafka.ca_file
	kafka.cert_file kafka.key_file kafka.compression kafka.timeout kafka.max_fetch cassandra.username cassandra.password
	cassandra.tls cassandra.ca_file cassandra.cert_file cassandra.key_file cassandra.server_name cassandra.timeout
	redis.username redis.password redis.tls redis.ca_file redis.cert_file redis.key_file redis.max_conns redis.timeout
	redis.sentinel.master redis.sentinel.username redis.sentinel.password redis.filter_password
	visibility.authorizer.timeout visibility.authorizer.max_in_flight visibility.authorizer.token_file`,

	// They tune a process. Beyond a limit it refuses new work, and drops nothing that it has acknowledged.
	`stop_delay stop_timeout roles live.interval live.write_timeout changes.webhook_batch changes.webhook_timeout
	spool.max_entries spool.max_bytes aggregate.life aggregate.lanes aggregate.max_events write.lanes write.max_batch
	write.max_queue write.timeout replay.lanes replay.max_batch replay.max_queue replay.timeout tally.lanes tally.max_batch
	tally.max_queue tally.timeout erase.max_rate http.request_timeout http.read_header_timeout http.read_timeout
	http.write_timeout http.idle_timeout http.max_body http.max_header http.max_connections http.max_in_flight http.max_wait
	http.max_write_wait http.min_version_wait http.base_path http.gzip http.cors.max_age log.level log.format telemetry.sample_ratio`,
}

// A server that starts without its file gets the defaults of all keys that the store does not record.
func TestNoDefaultDeletesOrExposesWhatAFileWouldKeep(t *testing.T) {
	all, err := Explain("", nil)
	require.NoError(t, err)
	recorded := all.Config.keysThatAre(rule)
	maps.Copy(recorded, all.Config.keysThatAre(schema))

	var others []string
	for _, s := range all.Settings {
		isEntry := strings.Contains(s.Key, "[") || strings.HasPrefix(s.Key, "items.types")
		if !isEntry && !recorded[s.Key].IsValid() {
			others = append(others, s.Key)
		}
	}
	require.ElementsMatch(t, strings.Fields(strings.Join(harmlessDefaults, " ")), others,
		`if a new key's default can delete, expose or shorten something, tag it is:"rule"; otherwise add it to harmlessDefaults`)
}

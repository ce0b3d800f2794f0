# Tier 1: one Postgres, any number of likectl instances.
#
#   likectl schema up -c configs/tier1.yaml
#   likectl serve -c configs/tier1.yaml
#
# Every key, with its default unless the comment says otherwise. The
# environment overrides the file: LIKECTL_POSTGRES_DSN sets postgres.dsn.
# Keys that a store records are commented out, so that this file turns none off.

# The architecture, 1 to 5.
tier: 1
# Address of the API.
listen: 127.0.0.1:8080
# Loopback address of metrics, profiles and the admin API.
admin_listen: 127.0.0.1:9090
# Data folder: the secret that signs tokens, and the database when embedded.
# Instances behind one load balancer need the same secret: copy the file.
data: likectl-data
# Keep the likes in SQLite in the data folder. Excludes postgres.dsn.
embedded: false
# How long a stopping server keeps serving while /readyz returns 503, so that load
# balancers stop sending requests: 3s with configs/deploy/haproxy.cfg.
stop_delay: 0s
# How long a shutdown then waits for requests in flight.
stop_timeout: 20s
# What this instance does: api serves requests, aggregator applies the log (from tier 3
# on), reconciler periodically compares counters with their edges.
roles: [api, aggregator, reconciler]
# Serve a page of like buttons at /demo. Needs a loopback listen address.
demo: false
# Follow the variables PORT, DATABASE_URL and REDIS_URL of a hosting platform.
platform_env: false

metrics:
  # Address that serves only /metrics, /healthz and /readyz, such as ":9464". Empty: none.
  listen: ""

# integer, or text of up to 512 bytes. Fixed once the store has data; see docs/data.md.
ids:
  users: integer
  items: integer
  # A new store treats composed and decomposed Unicode spellings of a text id as one id,
  # and a UUID in upper and in lower case. To keep them apart:
  #nfc: false
  #lowercase_uuids: false

# Counters besides likes, saves, views and shares; see docs/data.md. A set counts each
# user once, a tally each event. Ids are 5 to 63. Never renumber.
#counters: {}
# counters:
#   upvote: {id: 10, kind: set, group: vote}
#   downvote: {id: 11, kind: set, group: vote}
#   plays: {id: 12, kind: tally}

# Who may list the users of a counter. By default, saves and votes are for services only, and
# the others are open to every signed-in user.
likers:
  # Only services.
  service: [saves]
  # The item's owner too.
  #owner: []
  # Every signed-in user.
  everyone: []

# Live counts over /v1/stream and /v1/ws.
live:
  # How often watched counts are read, 10ms to 10s.
  interval: 500ms
  # Open streams of this instance. They count against http.max_connections.
  max_watchers: 10000
  # Different items that this instance watches.
  max_items: 20000
  # Time after which a client that does not read is disconnected.
  write_timeout: 10s

changes:
  # Record likes and unlikes for GET /v1/changes and for webhooks.
  #enabled: false
  # How long a change is kept. A consumer that is further behind has to start over.
  #retention: 72h
  # URLs that receive the changes, such as
  #   - url: https://app.example.com/hooks/likes
  #     secret_file: /etc/likectl/webhook.secret
  #     counters: [likes]    # optional, as are the following
  #     causes: [request]
  #     headers_file: /etc/likectl/webhook.headers
  #     allow_http: false
  webhooks: []
  # Changes in one message, up to 1000.
  webhook_batch: 100
  # Time for a receiver to respond.
  webhook_timeout: 15s

top:
  # Keep the most liked and the trending items for GET /v1/top.
  #enabled: false
  # Only services and the owner may ask for an owner's list, which shows who owns its items.
  private_owners: true

items:
  # Item type names and their stored numbers, 1 to 32767. Never renumber.
  types:
    #post: 1
    #reel: 2
    #comment: 3
  # true: only items registered with PUT /v1/items exist; all others return 404.
  #registered: false
  # Counters that users cannot set on their own items, such as [likes].
  #refuse_own: []

postgres:
  # Connection string (not a default). A configuration file needs one, here or in
  # LIKECTL_POSTGRES_DSN, unless it says embedded: true. It may name a pooler such as
  # PgBouncer, in any mode. With several hosts (postgres://u@a,b/likectl) likectl uses
  # the one that accepts writes, also after a failover. Keep the password out of this
  # file: use PGPASSWORD or ~/.pgpass.
  dsn: postgres://likectl@127.0.0.1:5432/likectl
  # Schema of likectl's tables, such as likectl; schema up creates it. Empty: the
  # role's default, usually public. Set it in a database that other applications use.
  schema: ""
  # Connection string of a standby, or empty. It answers reads while the primary is down.
  replica_dsn: ""
  # Tier 1 promises current reads, so it uses the standby only if this is true.
  replica_reads: false
  # Most connections of this instance, opened when needed: one per lane of write,
  # replay and tally, and the rest for reads.
  max_conns: 32
  # Time after which Postgres cancels a statement. Keep it below write.timeout: a
  # cancelled statement surely was not applied, a client timeout leaves that unknown.
  statement_timeout: 3s
  # Hash partitions of the edges table, applied by schema up while the table is empty.
  # 1: not partitioned. Tier 2 uses 16.
  partitions: 1
  # Start even if the server's fsync or full_page_writes is off, so that a crash can
  # lose likes. Not needed on Neon or Aurora.
  allow_unsafe: false

# Batching of likes and unlikes.
write:
  # Most transactions in flight at once. Two are used while they are fast.
  lanes: 16
  # Operations in one transaction.
  max_batch: 512
  # Operations that may wait in a lane; beyond it calls are refused at once.
  max_queue: 8192
  # Time after which a transaction is abandoned and reported as uncertain.
  timeout: 5s

# Batching of imports and other replays.
replay:
  lanes: 1
  max_batch: 1000
  max_queue: 16384
  timeout: 30s

# Batching of views and shares.
tally:
  lanes: 1
  max_batch: 1000
  max_queue: 16384
  timeout: 5s

events:
  # How long the event id of a view or share is remembered. A retry within this time
  # counts once, a later one counts again, so it must exceed the longest delay of any
  # client or queue. Each event takes about 150 bytes of disk. Durations may also be
  # written as 7d or 2w.
  #retention: 168h

# Erasing users: likectl erase, purge and merge-users.
erase:
  # Let service tokens erase users with DELETE /v1/users/{id}. That cannot be undone.
  api: false
  # Rows per second at which a server erases in the background. Commands have
  # --max-rate.
  max_rate: 5000
  # How long you keep archived WAL and request logs, and backups. likectl deletes
  # neither; an erasure receipt uses these values to state when the last copy expires.
  #log_retention: 168h
  #backup_retention: 720h

http:
  # Time for one request in the service.
  request_timeout: 5s
  # Time for a client to send its headers and the first byte of its body, and then
  # for the rest of a body that did not come at once.
  read_header_timeout: 5s
  read_timeout: 15s
  # Time for a client to read the response.
  write_timeout: 30s
  # How long an unused connection is kept.
  idle_timeout: 60s
  # Bytes of a request body, and of its first line and headers. Each open connection
  # holds a buffer of max_header bytes.
  max_body: 1048576
  max_header: 16384
  # Open connections; a further one replaces an idle one, or is closed. Each needs a file
  # descriptor and 32 KiB.
  # max_connections: 16384  # less under a memory limit
  # Concurrent reads. Writes get a quarter as many places, or three quarters from tier 3
  # on. Other reads queue for up to max_wait and then get 503 overloaded.
  max_in_flight: 1024
  max_wait: 1s
  # How long a write waits for its turn in a burst. Give clients and proxies 10 s more.
  max_write_wait: 20s
  # How long a read waits for the version in Like-Min-Version before it returns 503; at
  # most request_timeout. Tier 1 never has to wait.
  min_version_wait: 200ms
  # Path under which a proxy mounts the API without rewriting it, such as /likes.
  base_path: ""
  # Compress responses of 1400 bytes or more for clients that accept it.
  gzip: true
  # Pages of other origins that may call the API from a browser. None by default.
  cors:
    # Origins such as https://app.example.com, patterns such as https://*.example.com,
    # or "*" alone for all. Cookies are not used: a page sends its token itself.
    origins: []
    # How long a browser may cache a preflight response, 1s to 24h.
    max_age: 2h

# Rate limits. At tier 1 each process counts alone, in memory, so N instances allow up
# to N times as much. From tier 2 on they count together: see configs/tier2.yaml.
limits:
  # false: no call is limited.
  enabled: true
  # Addresses or networks of your load balancers, whose X-Forwarded-For is trusted.
  # The default is every loopback and private address.
  #trusted_proxies: [127.0.0.0/8, 10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 100.64.0.0/10, 169.254.0.0/16, "::1/128", "fc00::/7"]
  # Users or addresses tracked per limit, about 150 bytes each. The least recently used
  # is evicted and starts afresh.
  # max_keys: 65536   # less under a memory limit, unless set
  # Calls per window of whole seconds. The allowance refills evenly: with 100 a minute,
  # one call every 0.6s. burst is how many may come at once (default: limit), so a
  # single window can see limit + burst - 1 calls. All entries of a list apply together:
  #   like: [{limit: 30, window: 1m, burst: 5}, {limit: 1000, window: 24h}]
  #like: [{limit: 100, window: 1m}]
  # Counted separately, so that a user can always unlike.
  #unlike: [{limit: 100, window: 1m}]
  #save: [{limit: 100, window: 1m}]
  #unsave: [{limit: 100, window: 1m}]
  # Of a user, or of a client address without a token.
  #view: [{limit: 600, window: 1m}]
  #share: [{limit: 100, window: 1m}]
  # Views and shares of text ids that the store does not have yet. Empty: not limited.
  #new_item: [{limit: 600, window: 1h}]
  # All requests of a client address, except those with a service token.
  #ip: [{limit: 60000, window: 1m}]
  # Requests of the subject of a service token. Empty: not limited.
  #service: []

# Protection against fake likes and, counted separately, fake saves. All of it is off by
# default. Unlikes are never refused. likectl_abuse_refused_total counts refusals.
abuse:
  # How fast likes may come, beside the limits of users above; lists as there, of
  # limits.max_keys keys each. Empty: not limited. A like that one of them refuses
  # costs nothing of the others. For example:
  #   user_owner: [{limit: 20, window: 1m}]
  #   item: [{limit: 3000, window: 1m}]
  #   ip: [{limit: 300, window: 1m}]
  #   device: [{limit: 60, window: 1m}]
  velocity:
    # By one user on the items of one owner. Items without an owner are not limited.
    #user_owner: []
    # Of one item by everybody: a sudden burst. Well above what a popular item has.
    #item: []
    # From one client address (IPv6: its /64), except with a service token. Many
    # users can share one.
    #ip: []
    # From one device, where the client names it.
    #device: []
  reputation:
    # A file that says who is refused or slowed, up to 16 MiB. Empty: none. Lines of
    #   user 42 deny
    #   ip 192.0.2.0/24 slow
    #   device 3f1c-9a deny
    #   device sha256:HEX slow
    # and comments behind a # at the beginning. The smallest network around an
    # address counts, and of user, address and device the worst.
    #file: ""
    # What velocity limits are divided by for those who are slowed, down to 1.
    slow_factor: 10
  # An HTTP service that is asked about each like that nothing else refuses.
  scorer:
    # https URL that is sent a POST, http on this machine only. Empty: none.
    #url: ""
    # File with the bearer token that it is sent. Empty: none.
    token_file: ""
    # Limit of one call, which adds to the latency of a like.
    timeout: 50ms
    # When it fails: allow, or refuse with 503.
    #on_error: allow
    # Concurrent calls; more queue within the timeout.
    max_in_flight: 64
  # Check the likes of likes:batch too, except with the scorer. false: the backend that
  # sends them is trusted.
  #batch: false
  # The header that names the client's device, 1 to 128 visible ASCII characters.
  #device_header: Like-Device
  # How often the files are read again. A broken version is ignored.
  refresh: 5s

hot:
  # Likes and unlikes a second on one item, over 10 seconds, above which the metric
  # likectl_hot_items counts it.
  threshold: 1000

auth:
  # The iss and aud claims of accepted tokens.
  issuer: likectl
  audience: likectl
  # Tolerated clock difference in exp and nbf.
  leeway: 30s
  # Verified tokens remembered, so that a signature is checked once.
  # cache: 50000   # less under a memory limit, unless set
  # During a rotation: a secret in hex or base64 that verifies tokens, but signs none.
  # Better given as LIKECTL_AUTH_SECOND_SECRET.
  second_secret: ""
  # How often key files and JWKS URLs are read again, and so how long a removed key
  # still works. While a source cannot be read, its last good keys are used. A token
  # with an unknown key id triggers a fetch, at most every 10 seconds.
  file_refresh: 5s
  jwks_refresh: 5m
  # Public keys of other issuers, beside the secret in the data folder. None by
  # default; two entries that show every key there is:
  keys: []
  # keys:
  #   # The users of an identity provider. All its tokens have the scope user.
  #   - jwks_url: https://login.example.com/.well-known/jwks.json
  #     # EdDSA, ES256 or RS256 (from 2048 bits), one for an entry: another
  #     # algorithm is another entry.
  #     alg: RS256
  #     # What iss must be, and aud contain. Required: without an audience of its
  #     # own, this service would accept tokens made for others.
  #     issuer: https://login.example.com/
  #     audience: likes
  #     # Further audiences, such as a mobile client. A token needs one.
  #     audiences: [likes-mobile]
  #     # Conditions that every token must meet: CLAIM=VALUE or CLAIM!=VALUE.
  #     required_claims: [email_verified=true]
  #     # Accept anonymous sessions of Firebase and Supabase, although each is a new user.
  #     allow_guests: true
  #     # The claim that must contain the audience, such as client_id or azp. Default: aud.
  #     audience_claim: aud
  #     # The scopes that these keys may give: user, service, admin.
  #     scopes: [user]
  #     # The claim with the user id, a number or a string of digits; it may be a path
  #     # such as app_metadata.id. Default: sub.
  #     user_claim: like_user_id
  #   # A backend of ours with one key of its own.
  #   - file: /etc/likectl/feed.pem # PEM (PUBLIC KEY), JWK or JWKS
  #     alg: EdDSA
  #     # Key id of a key that has none, as every PEM; tokens name it in their
  #     # header. In a set, the only key that is taken.
  #     kid: feed-2026
  #     issuer: feed
  #     audience: likes
  #     scopes: [user, service]
  #     # The claim that says which, in words or as a list; needed from two scopes
  #     # on. And the words for them where they are not user, service and admin.
  #     scope_claim: scope
  #     scope_values: {service: likes.write}

# Who may see an item, and so like it. Items are public unless PUT /v1/items says otherwise.
visibility:
  # How long another instance may take to see a change of an item, block or follow.
  # At most 1m.
  #cache: 1s
  # Cached items, viewers and decisions, about 250 bytes each.
  # max_entries: 262144   # less under a memory limit, unless set
  # From tier 2 on: how long the last known visibility is used while the database is
  # down. Items that were not restricted are served for this long; restricted ones, and
  # later all, get 503. At least cache, at most 24h. It also limits a replica that
  # receives nothing, at every tier.
  #stale: 5m
  # A service of yours that decides instead of likectl's own tables; see
  # docs/access.md. While it is down, requests get 503.
  authorizer:
    # https, or http on this machine. Empty: none.
    #url: ""
    # Less than http.request_timeout.
    timeout: 500ms
    # Calls at once; more wait, within the timeout.
    max_in_flight: 64
    # A file with a bearer token that goes with every call, read again every 5 s.
    # Empty: none.
    token_file: ""

# Periodic comparison of counters with their edges. Every difference is repaired.
reconcile:
  # Counters compared in one pass, recently written ones first, and the interval between
  # passes across all instances. A pass recounts 100 likes for each counter of the sample.
  sample: 10000
  every: 5m
  # Share of a count above which a difference is an error in the log.
  tolerance: 0.01
  # Active items with at least this many likes have their cached counts checked more often.
  big_from: 100000
  big_every: 30s
  big_tolerance: 0.05
  # Counters compared in a second.
  max_rate: 2000

log:
  # debug, info, warn or error; text or json. Goes to standard error.
  level: info
  format: text

# Traces of requests for a collector.
telemetry:
  # URL of a collector that takes OTLP/HTTP, such as http://127.0.0.1:4318 (then
  # /v1/traces). Empty: no traces, at no cost. A trace names no user and no item.
  otlp_endpoint: ""
  # Share of requests that are traced, above 0 and at most 1. A traceparent header
  # overrides it, so have your gateway drop that header from untrusted clients.
  sample_ratio: 0.05

# Tier 1: one Postgres, any number of likectl instances.
#
#   likectl schema up -c configs/tier1.yaml
#   likectl serve -c configs/tier1.yaml
#
# Every key there is, with its default unless the comment says otherwise. The
# environment overrides the file: LIKECTL_POSTGRES_DSN sets postgres.dsn.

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
# How long a server that was asked to stop serves on, with /readyz saying 503: until
# load balancers send it nothing new, 3s with configs/deploy/haproxy.cfg. 0s: none.
stop_delay: 0s
# How long a shutdown then waits for requests in flight.
stop_timeout: 20s
# What this instance does: api answers requests, reconciler compares counters with
# their edges on schedule.
roles: [api, aggregator, reconciler]

items:
  # Item type names and their stored numbers, 1 to 32767. Never renumber.
  types:
    post: 1
    reel: 2
    comment: 3
  # true: only items that PUT /v1/items has named exist, all others answer 404.
  registered: false

postgres:
  # Connection string (not a default). A file needs one, here or in
  # LIKECTL_POSTGRES_DSN, unless it says embedded: true. Several hosts
  # (postgres://u@a,b/likectl) are a primary and its replicas: the one that takes
  # writes is found, also after a promotion. Keep the password out of
  # the file: PGPASSWORD, ~/.pgpass.
  dsn: postgres://likectl@127.0.0.1:5432/likectl
  # Schema of likectl's tables, such as likectl; schema up creates it. Empty: the
  # role's default, usually public. Set it in a database that other applications use.
  schema: ""
  # Connection string of a standby, or empty: tier 2 reads it for what carries no
  # version token, and while the primary is away.
  replica_dsn: ""
  # Connections of this instance: one per lane of write, replay and tally, the
  # rest serve reads.
  max_conns: 8
  # After which the server itself ends a statement. Below write.timeout: the
  # server's answer says that nothing was applied, a timeout here cannot.
  statement_timeout: 3s
  # Tables that schema up divides the edges into, by user, while there are none; 1
  # is one table. Tier 2 has 16.
  partitions: 1
  # Serve although the server's fsync or full_page_writes is off and a crash
  # loses likes.
  allow_unsafe: false

# Batching of likes and unlikes.
write:
  # Transactions in flight at once.
  lanes: 2
  # Operations in one transaction.
  max_batch: 512
  # Operations that may wait in a lane; beyond it calls are refused at once.
  max_queue: 8192
  # After which a transaction is given up as uncertain.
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
  # How long the event id of a view or share is remembered: one sent again within
  # it counts once, one sent again later counts twice. Longer than anybody repeats:
  # a client, a queue in front of it, a backup that is played back. Forgetting
  # changes no count; an event takes about 150 bytes of disk until then.
  retention: 168h

# Erasing users: likectl erase, purge and merge-users.
erase:
  # Rows a second that a server erases when it finds an erasure that broke off.
  # Commands have --max-rate.
  max_rate: 5000
  # How long you keep what holds copies of what was there before: archived logs of
  # the database and logs of requests, and backups. likectl deletes neither; the
  # receipt of an erasure names the days on which the last of them is gone.
  log_retention: 168h
  backup_retention: 720h

http:
  # Time for one request in the service.
  request_timeout: 5s
  # Time for a client to send its headers and the first byte of its body, and then
  # for the rest of a body that did not come at once.
  read_header_timeout: 5s
  read_timeout: 15s
  # Time for a client to take its answer.
  write_timeout: 30s
  # How long an unused connection is kept.
  idle_timeout: 60s
  # Bytes of a request body, and of its first line and headers. Each open connection
  # holds a buffer of max_header bytes.
  max_body: 1048576
  max_header: 16384
  # Open connections; more are closed at once. Each needs a file descriptor.
  max_connections: 16384
  # Requests in the service at once; as many as fill a transaction in each lane are
  # enough. More wait for max_wait at most and are then refused with 503 overloaded:
  # a refusal costs, and at once it would cost what it saves.
  max_in_flight: 1024
  max_wait: 1s
  # How long a read waits for the version in its Like-Min-Version before it answers
  # 503; at most request_timeout. At tier 1 every version is there at once.
  min_version_wait: 200ms
  # Path under which a proxy mounts the API without rewriting it, such as /likes.
  base_path: ""
  # Compress answers from 1400 bytes on for clients that accept it.
  gzip: true
  # Pages of other origins that may call the API from a browser. None by default.
  cors:
    # Exact origins as browsers send them, such as https://app.example.com, or "*"
    # alone for all pages. Cookies play no part: a page sends its token itself.
    origins: []
    # How long a browser may remember a preflight's answer, 1s to 24h.
    max_age: 2h

# How often somebody may call. Every process counts for itself and forgets when it
# ends: behind a load balancer N instances allow up to N times as much. From tier 2
# on they count together: see configs/tier2.yaml.
limits:
  # false: no call is limited.
  enabled: true
  # Addresses or networks whose X-Forwarded-For is believed: your load balancers.
  # Without them, all who come through one are one client address.
  trusted_proxies: []
  # Users or addresses remembered for each limit, about 150 bytes each. The idlest
  # is forgotten, and begins anew.
  max_keys: 65536
  # Calls in a window of whole seconds. What was used comes back evenly: with 100
  # in a minute one more every 0.6s. All entries of a list hold at once; for an
  # edge that faces the public, for example:
  #   like: [{limit: 30, window: 1m}, {limit: 1000, window: 24h}]
  like: [{limit: 100, window: 1m}]
  # Apart from likes: a like can always be taken back.
  unlike: [{limit: 100, window: 1m}]
  save: [{limit: 100, window: 1m}]
  unsave: [{limit: 100, window: 1m}]
  # Of a user, or of a client address without a token.
  view: [{limit: 600, window: 1m}]
  share: [{limit: 100, window: 1m}]
  # All requests of a client address, except those with a service token.
  ip: [{limit: 60000, window: 1m}]
  # Requests of the subject of a service token. Empty: not limited.
  service: []

# How fake likes are kept out, and fake saves, counted apart. Nothing of it is on by
# default. Taking a like back is never refused. Refusals are counted in
# likectl_abuse_refused_total.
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
    user_owner: []
    # Of one item by everybody: a sudden burst. Well above what a popular item has.
    item: []
    # From one client address (IPv6: its /64), except with a service token. Many
    # users can share one.
    ip: []
    # From one device, where the client names it.
    device: []
  reputation:
    # A file that says who is refused or slowed, up to 16 MiB. Empty: none. Lines of
    #   user 42 deny
    #   ip 192.0.2.0/24 slow
    #   device 3f1c-9a deny
    #   device sha256:HEX slow
    # and comments behind a # at the beginning. The smallest network around an
    # address counts, and of user, address and device the worst.
    file: ""
    # What velocity limits are divided by for those who are slowed, down to 1.
    slow_factor: 10
  # An HTTP service that is asked about each like that nothing else refuses.
  scorer:
    # https URL that is sent a POST, http on this machine only. Empty: none.
    url: ""
    # File with the bearer token that it is sent. Empty: none.
    token_file: ""
    # Time for an answer. It is added to the time of a like.
    timeout: 50ms
    # While it does not answer: allow, or refuse with 503.
    on_error: allow
    # Questions asked at once; more wait for their turn within the timeout.
    max_in_flight: 64
  # Check the likes of likes:batch too, but for the scorer. false: they are a
  # backend's, which is trusted.
  batch: false
  # The header that names the client's device, 1 to 128 visible ASCII characters.
  device_header: Like-Device
  # How often the files are read again. A broken version is not put in force.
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
  cache: 50000
  # How often key files and JWKS URLs are read again. A key that is gone from its
  # source is accepted for that long, and not longer; while a source cannot be
  # read, its last good keys stay in force. A token with an unknown key id has its
  # issuer's URLs read at once, at most every 10 seconds.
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
  #     # The claim that must contain it, such as client_id or azp. Default: aud.
  #     audience_claim: aud
  #     # The scopes that these keys may give: user, service, admin.
  #     scopes: [user]
  #     # The claim with the user id, as text without leading zeros. Default: sub.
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

# Who may see an item, and so like it. Items are public unless PUT /v1/items says else.
visibility:
  # How long a decision is remembered: so long may another instance take to see a
  # change. At most 1m.
  cache: 1s
  # Decisions remembered, about 150 bytes each.
  max_entries: 65536
  # How old a decision, or the knowledge that nothing is restricted, may be that counts
  # on while the database is away. Requests without one are answered 503: nobody sees
  # more because it is away. At least cache, at most 24h.
  stale: 5m
  # A service of yours that decides instead of the tables here. pkg/httpapi/README.md
  # says what it is asked. While it does not answer, requests are answered 503.
  authorizer:
    # https, or http on this machine. Empty: none.
    url: ""
    # Less than http.request_timeout.
    timeout: 500ms
    # Calls at once; more wait, within the timeout.
    max_in_flight: 64
    # A file with a bearer token that goes with every call, read again every 5 s.
    # Empty: none.
    token_file: ""

# Comparing counters with their edges without being asked. A difference is repaired,
# whatever its size.
reconcile:
  # Counters compared in one pass, those written lately first, and the time from pass
  # to pass: of all instances together.
  sample: 10000
  every: 5m
  # Share of a count above which a difference is an error in the log.
  tolerance: 0.01
  # Items of so many likes that are being written are compared more often.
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
  # Share of requests that are traced, above 0 and at most 1. Requests with a
  # traceparent do as it says: let your gateway drop those of strangers.
  sample_ratio: 0.05

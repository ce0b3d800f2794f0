#!/bin/bash
# Holds a real server (bin/likectl on embedded SQLite) against its own /openapi.json with generated requests: every answer has
# a documented status, media type, headers and body, and none is a 5xx. It runs with a user's token and with a
# service's, and fails too when an operation never answered 2xx: then nothing of it was looked at.
set -euo pipefail
cd "$(dirname "$0")/../.."
schemathesis=$(testcontainers/scripts/tools.sh schemathesis)
# A fixed number of requests from a fixed seed; many more from a fresh one at night.
seed=${LIKECTL_SEED:-1} phases=examples,fuzzing examples=10
[ -z "${LIKECTL_TEST_LONG:-}" ] || phases=examples,coverage,fuzzing examples=200

work=$(mktemp -d); server=
trap '[ $? = 0 ] || { [ ! -f "$work/log" ] || tail -30 "$work/log"; } >&2
  [ -z "$server" ] || { kill $server && wait $server; } || true; rm -rf "$work"' EXIT
user=$(bin/likectl token --create --data "$work/data" --user 42)
service=$(bin/likectl token --data "$work/data" --user 1 --scope service)
: >"$work/log" # before anybody looks for it
# A busy machine may stand still for longer than the 5 s that a request has.
export LIKECTL_HTTP_REQUEST_TIMEOUT=1m LIKECTL_HTTP_WRITE_TIMEOUT=2m LIKECTL_WRITE_TIMEOUT=1m LIKECTL_TALLY_TIMEOUT=1m
export LIKECTL_LIMITS_ENABLED=false LIKECTL_ERASE_API=true LIKECTL_CHANGES_ENABLED=true LIKECTL_TOP_ENABLED=true
bin/likectl serve --data "$work/data" --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 >"$work/log" 2>&1 &
server=$!
api=$(timeout 60 grep -m1 -oE 'API +http://[0-9.:]+' <(tail -n +1 -f --pid=$server "$work/log") | grep -oE 'http:.*') 
curl -fsS "$api/openapi.json" >"$work/openapi.json" # from a file, since schemathesis leaves out the address it loads from

# Version tokens are signed: a generated one is always a 400, so most requests carry one that was given out. With a
# service's token the user is named in nearly every call that can, with a user's, which may not, hardly ever.
token=$(curl -fsS -o /dev/null -D - "$api/v1/like" -H "Authorization: Bearer $user" --json '{"item_id":"1","item_type":"post"}' |
  tr -d '\r' | sed -n 's/^like-version: //Ip')
cat >"$work/config.toml" <<END
[dictionaries.versions]
values = ["$token"]
[dictionaries.ids]
values = ["1", "42", "9223372036854775807"]
[dictionaries.waits] # a long poll would only cost time
values = ["0", "1s"]
[parameters]
"query.wait" = {dictionary = "waits", probability = 1.0}
"header.Like-Version" = {dictionary = "versions", probability = 0.9}
"header.Like-Min-Version" = {dictionary = "versions", probability = 0.9}
"query.user_id" = {dictionary = "ids", probability = 0.9}
[[operations]] # not ready is an answer: a probe may be late
include-path = "/readyz"
checks.not_a_server_error.expected-statuses = ["2xx", "4xx", "503"]
END

# One of item_type and type is needed, which a schema of parameters cannot say: generated at will, few requests have one alone.
# So the second run knows item_type only, and always gives it.
python3 - "$work/openapi.json" >"$work/typed.json" <<'END'
import json, sys

spec = json.load(open(sys.argv[1]))
spec["components"]["parameters"]["item_type"]["required"] = True
for path in spec["paths"].values():
    for operation in path.values():
        if "parameters" in operation:
            operation["parameters"] = [p for p in operation["parameters"] if p.get("$ref") != "#/components/parameters/type"]
json.dump(spec, sys.stdout)
END

generate() { # NAME SPEC TOKEN PROBABILITY-OF-USER_ID ARGUMENT...
  local name=$1 spec=$2 bearer=$3 named=$4; shift 4
  sed -i "s/\(^\"query.user_id\".*probability = \)[0-9.]*/\1$named/" "$work/config.toml"
  (cd "$work" && "$schemathesis" --config-file "$work/config.toml" run "$work/$spec.json" --url "$api" --no-color \
    --header "Authorization: Bearer $bearer" --phases $phases --max-examples $examples --seed "$seed" --suppress-health-check all \
    --checks not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance,response_headers_conformance \
    --warnings off --request-timeout 60 --generation-database none --report ndjson --report-ndjson-path "$work/$name.ndjson" "$@") # it leaves a folder where it runs
}

answered() {
  python3 - "$work/openapi.json" "$work"/*.ndjson <<'END'
import collections, json, sys

spec = json.load(open(sys.argv[1]))
seen = {f"{method.upper()} {path}": collections.Counter() for path, item in spec["paths"].items() for method in item}
del seen["GET /v1/stream"], seen["POST /v1/stream"], seen["GET /v1/ws"]
for file in sys.argv[2:]:
    for line in open(file):
        recorder = json.loads(line).get("ScenarioFinished", {}).get("recorder", {})
        for key, interaction in recorder.get("interactions", {}).items():
            case, response = recorder["cases"][key]["value"], interaction.get("response")
            name = f"{case['method'].upper()} {case['path']}"
            if name in seen and response:
                seen[name][response["status_code"]] += 1
for name, statuses in seen.items():
    print(f"{name:24}", " ".join(f"{status}:{n}" for status, n in sorted(statuses.items())))
never = [name for name, statuses in seen.items() if not any(200 <= status < 300 for status in statuses)]
if never:
    sys.exit("never answered 2xx: " + ", ".join(never))
END
}

streams=(--exclude-path /v1/stream --exclude-path /v1/ws) # they never end; pkg/api/httpapi tests them
generate user openapi "$user" 0.05 --exclude-path '/v1/likes:batch' --exclude-tag catalog "${streams[@]}"
generate service typed "$service" 0.9 --exclude-tag catalog "${streams[@]}"
# The catalog comes last, since it deletes and hides the items that the others ask for. Few of its generated requests are
# valid, so more are generated until each operation has had one. Whatever is found ends the run at once.
for round in 1 2 3 4; do
  seed=$((seed + 1)) examples=$((examples * 2))
  generate "catalog-$round" typed "$service" 0.9 --include-tag catalog
  kill -0 $server # it is still there
  ! grep -E 'level=ERROR|"level":"ERROR"' "$work/log" || exit 1
  if answered; then exit 0; fi
done
exit 1

# shellcheck shell=bash
# What the providers' scripts share. Each sets API to its provider's URL.

fail() {
    echo "$*" >&2
    exit 1
}

# Prints this host's server id, from arguments such as a=101 b=102.
own_server() {
    local pair
    for pair in "$@"; do
        [[ $pair =~ ^[^=]+=[0-9]+$ ]] || fail "the arguments must be HOST=SERVER-ID, not $pair"
        [[ ${pair%=*} != "$GAGGLE_HOST" ]] || { echo "${pair#*=}" && return; }
    done
    fail "add $GAGGLE_HOST=SERVER-ID to failover.command"
}

# api PATH [JSON]: prints the response to a GET or a POST. If the request fails, it prints the provider's error code.
api() {
    local response options=(--silent --show-error --connect-timeout 3 --max-time 10 --write-out '\n%{http_code}')
    (($# == 1)) || options+=(--header 'Content-Type: application/json' --data "$2")
    # In an argument, every user of the machine could read the token.
    response=$(printf 'Authorization: Bearer %s\n' "$GAGGLE_FAILOVER_TOKEN" |
        curl -q "${options[@]}" --header @- "${GAGGLE_FAILOVER_API:-$API}$1") || exit
    local body=${response%$'\n'*} status=${response##*$'\n'}
    [[ $status != 2?? ]] || { echo "$body" && return; }
    jq -r '.error.code // .id' <<<"$body" 2>/dev/null || true
    fail "the provider responded to $1 with $status $(jq -r '.error.message // .message' <<<"$body" 2>/dev/null)"
}

# await RESPONSE PATH RUNNING DONE: polls the action in a response below a path, until its status is no longer RUNNING.
await() {
    local response=$1 status
    while status=$(jq -r .action.status <<<"$response") && [[ $status == "$3" ]]; do
        ((SECONDS < 40)) || fail "the provider has not finished in $SECONDS seconds"
        sleep 0.5
        response=$(api "$2/$(jq -r .action.id <<<"$response")")
    done
    [[ $status == "$4" ]] || fail "the provider's action failed: $(jq -r '.action | .error.message // .status' <<<"$response")"
}

hash curl jq || fail "install curl and jq"
[[ -n ${GAGGLE_HOST:-} && -n ${GAGGLE_FLOATING_ADDRESS:-} ]] || fail "set GAGGLE_HOST and GAGGLE_FLOATING_ADDRESS, as Gaggle does"
[[ -n ${GAGGLE_FAILOVER_TOKEN:-} ]] || fail "failover.token is not set"
